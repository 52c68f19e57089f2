// Whale's records, as the other methods use them.
//
// `lsn` is the version. `session` is the newest version of the same primary
// that was committed when the record was made.
//
// Thread-safety: none.
#ifndef WHALE_BENCH_REPLICATION_RECORDS_H_
#define WHALE_BENCH_REPLICATION_RECORDS_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "logstore/record.h"

namespace whale::bench::replication {

using Record = logstore::RecordHeader;  // key and value follow it

inline std::span<const std::byte> WholeRecord(const Record& record) {
  return {reinterpret_cast<const std::byte*>(&record),
          logstore::RecordBytes(record)};
}

struct RecordContent {
  std::string_view key;
  std::string_view value;
  uint64_t version = 0;
  uint64_t committed = 0;
};

// The result lies in `buffer`.
const Record& MakeRecord(const RecordContent& content,
                         std::vector<std::byte>* buffer);
// REQUIRES: `place` has exactly the record's size.
const Record& MakeRecord(const RecordContent& content,
                         std::span<std::byte> place);
// The same in two steps, between which the caller copies the value.
void StartRecord(std::string_view key, std::span<std::byte> place);
const Record& SealRecord(const RecordContent& content,
                         std::span<std::byte> place);
// Returns the record at the start of `memory` if it is intact, else nullptr.
// A peer may be writing there.
const Record* IntactRecord(std::span<const std::byte> memory);
// Visits all intact records, across any gaps.
void ScanRecords(std::span<const std::byte> memory,
                 absl::FunctionRef<void(const Record&)> visit);

}  // namespace whale::bench::replication

#endif  // WHALE_BENCH_REPLICATION_RECORDS_H_
