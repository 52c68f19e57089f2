// Commands on single bits of a value.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "common/units.h"
#include "gateway/call/call.h"
#include "gateway/protocol/command.h"
#include "gateway/protocol/numbers.h"

namespace whale::gateway {
namespace {

// Finishes with an error if argument 2 is no bit of a value.
bool HasBit(Call& call) {
  const std::optional<int64_t> bit = ParseInteger(call[2]);
  if (bit && *bit >= 0 && static_cast<uint64_t>(*bit) < kMaxValueBytes * 8) {
    return true;
  }
  call.FinishWithError("ERR bit offset is not an integer or out of range");
  return false;
}

int64_t BitOf(const std::string& value, size_t bit) {
  if (bit / 8 >= value.size()) return 0;
  return static_cast<unsigned char>(value[bit / 8]) >> (7 - bit % 8) & 1;
}

void ReplyBit(Call& call, const Entry& entry) {
  call.reply().Integer(BitOf(entry.value(), *ParseInteger(call[2])));
}

void RunGetBit(Call& call) {
  if (!HasBit(call)) return;
  call.Read(&ReplyBit);
}

void RunSetBit(Call& call) {
  if (!HasBit(call)) return;
  if (call[3] != "0" && call[3] != "1") {
    return call.FinishWithError("ERR bit is not an integer or out of range");
  }
  Entry* const entry = call.Update();
  if (entry == nullptr) return;
  const auto bit = static_cast<size_t>(*ParseInteger(call[2]));
  call.reply().Integer(BitOf(entry->value(), bit));
  std::string& value = entry->MutableString();
  value.resize(std::max(value.size(), bit / 8 + 1));
  const int mask = 1 << (7 - bit % 8);
  const int others = value[bit / 8] & ~mask;
  value[bit / 8] = static_cast<char>(call[3] == "1" ? others | mask : others);
}

constexpr Command kBitmaps[] = {
    {"getbit", 3, kReads | kOnString, kOneKey, "bitmap",
     "Returns one bit of a value", &RunGetBit},
    {"setbit", 4, kRewrites | kOnString, kOneKey, "bitmap",
     "Sets one bit of a value", &RunSetBit},
};

}  // namespace

std::span<const Command> BitmapCommands() { return kBitmaps; }

}  // namespace whale::gateway
