#include "bench/replication/records.h"

#include <algorithm>
#include <cstring>

#include "common/check.h"

namespace whale::bench::replication {
namespace {

constexpr uint8_t kRecordMagic = logstore::MagicOf(ShardId(0));

}  // namespace

const Record& MakeRecord(const RecordContent& content,
                         std::vector<std::byte>* buffer) {
  buffer->resize(
      logstore::RecordBytes(content.key.size(), content.value.size()));
  return MakeRecord(content, *buffer);
}

const Record& MakeRecord(const RecordContent& content,
                         std::span<std::byte> place) {
  WHALE_CHECK(place.size() ==
              logstore::RecordBytes(content.key.size(), content.value.size()));
  StartRecord(content.key, place);
  std::memcpy(place.data() + sizeof(Record) + content.key.size(),
              content.value.data(), content.value.size());
  return SealRecord(content, place);
}

void StartRecord(std::string_view key, std::span<std::byte> place) {
  std::ranges::fill(place.last(logstore::kRecordAlignment), std::byte{0});
  std::memcpy(place.data() + sizeof(Record), key.data(), key.size());
}

const Record& SealRecord(const RecordContent& content,
                         std::span<std::byte> place) {
  Record header{.magic = kRecordMagic,
                .type = logstore::RecordType::kPut,
                .key_bytes = static_cast<uint16_t>(content.key.size()),
                .value_bytes = static_cast<uint32_t>(content.value.size()),
                .lsn = content.version,
                .session = content.committed};
  header.checksum = logstore::ChecksumOf(header, place.data() + sizeof(header));
  std::memcpy(place.data(), &header, sizeof(header));
  return *reinterpret_cast<const Record*>(place.data());
}

const Record* IntactRecord(std::span<const std::byte> memory) {
  Record header;
  if (memory.size() < sizeof(header)) return nullptr;
  std::memcpy(&header, memory.data(), sizeof(header));
  const bool is_intact =
      header.magic == kRecordMagic &&
      header.type == logstore::RecordType::kPut &&
      logstore::IsWellFormed(header) &&
      logstore::RecordBytes(header) <= memory.size() &&
      logstore::ChecksumOf(header, memory.data() + sizeof(header)) ==
          header.checksum;
  return is_intact ? reinterpret_cast<const Record*>(memory.data()) : nullptr;
}

void ScanRecords(std::span<const std::byte> memory,
                 absl::FunctionRef<void(const Record&)> visit) {
  while (memory.size() >= sizeof(Record)) {
    const Record* const record = IntactRecord(memory);
    if (record != nullptr) visit(*record);
    memory = memory.subspan(record != nullptr ? logstore::RecordBytes(*record)
                                              : logstore::kRecordAlignment);
  }
}

}  // namespace whale::bench::replication
