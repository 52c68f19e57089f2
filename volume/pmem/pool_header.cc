#include "volume/pmem/pool_header.h"

#include <algorithm>
#include <cstddef>
#include <cstring>

#include "absl/strings/escaping.h"

namespace whale::volume::pmem {
namespace {

constexpr std::string_view kSignatureAndFormat("PMEMOBJ\0\6\0\0\0", 12);
constexpr size_t kUuidOffset = 24;
constexpr size_t kUuidBytes = 16;
constexpr size_t kShutdownStateOffset = 4024;
constexpr size_t kShutdownStateBytes = 64;
constexpr size_t kLayoutOffset = 4096;
constexpr size_t kLayoutBytes = 1024;
constexpr size_t kHeapOffsetOffset = 5136;
constexpr size_t kRunIdOffset = 6152;
constexpr size_t kHeapSizeOffset = 6176;

}  // namespace

std::optional<PoolHeader> ParsePoolHeader(std::string_view bytes) {
  if (bytes.size() < kPoolHeaderBytes ||
      !bytes.starts_with(kSignatureAndFormat)) {
    return std::nullopt;
  }
  const auto word = [bytes](size_t offset) {
    uint64_t value = 0;
    std::memcpy(&value, &bytes[offset], sizeof(value));
    return value;
  };
  // The heap's size is missing if the pool's creation was interrupted.
  const uint64_t heap_bytes = word(kHeapSizeOffset);
  const uint64_t pool_bytes = word(kHeapOffsetOffset) + heap_bytes;
  if (heap_bytes == 0 || pool_bytes < kPoolHeaderBytes) return std::nullopt;
  const std::string_view layout = bytes.substr(kLayoutOffset, kLayoutBytes);
  return PoolHeader{
      .uuid = absl::BytesToHexString({&bytes[kUuidOffset], kUuidBytes}),
      .run_id = word(kRunIdOffset),
      .pool_bytes = pool_bytes,
      .layout = std::string(layout.substr(0, layout.find('\0')))};
}

void EraseShutdownState(std::span<char> header) {
  std::ranges::fill(header.subspan(kShutdownStateOffset, kShutdownStateBytes),
                    '\0');
}

}  // namespace whale::volume::pmem
