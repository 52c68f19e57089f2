// Clients of Redis: any bytes, in any pieces, over a store that answers in any
// order. Each request gets its replies, the same for all pieces.
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "common/check.h"
#include "gateway/session/session.h"
#include "gateway/testing/memory_store.h"

namespace whale::gateway {
namespace {

class Client final : public Session::Host {
 public:
  Facts& facts() override { return facts_; }
  void OnProgress() override {}
  void Authenticate(
      std::string token,
      absl::AnyInvocable<void(absl::StatusOr<Database*>)> done) override {
    if (token == "a") return done(&database_);
    done(absl::UnauthenticatedError("not known"));
  }

  // Returns all replies, if `bytes` come in pieces of this size.
  std::string Say(std::string_view bytes, size_t piece_bytes) {
    Session session(this, 1, "", &database_);
    std::string output;
    do {
      const std::string_view piece = bytes.substr(0, piece_bytes);
      if (session.wants_input() && !piece.empty()) {
        session.parser().Append(piece);
        bytes.remove_prefix(piece.size());
      }
      session.Run();
      output += std::exchange(session.output(), {});
    } while (store_.RunOne() || (!bytes.empty() && session.wants_input()));
    WHALE_CHECK(session.is_idle());
    output += session.output();
    return output;
  }

 private:
  Facts facts_;
  MemoryStore store_;
  Database database_{&store_};
};

// Without numbers: times, and the lengths of their texts, differ from one run
// to the next.
std::string ShapeOf(std::string text) {
  std::erase_if(text, [](char c) { return c >= '0' && c <= '9'; });
  return text;
}

bool MayChooseAtRandom(std::string_view bytes) {
  const std::string lower = absl::AsciiStrToLower(std::string(bytes));
  return absl::StrContains(lower, "rand") || absl::StrContains(lower, "spop");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t length) {
  if (length == 0) return 0;
  const std::string_view bytes(reinterpret_cast<const char*>(data), length);
  const std::string whole = Client().Say(bytes, length);
  const std::string pieces = Client().Say(bytes, 1 + data[0] % 16);
  WHALE_CHECK(MayChooseAtRandom(bytes) || ShapeOf(whole) == ShapeOf(pieces));
  return 0;
}

}  // namespace whale::gateway
