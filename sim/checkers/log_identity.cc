#include "sim/checkers/log_identity.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/hash.h"
#include "logstore/log.h"
#include "logstore/missing.h"
#include "logstore/recovery.h"

namespace whale::checkers {
namespace {

using logstore::Log;
using logstore::Pool;
using logstore::RecordHeader;

std::string CheckRecord(const Log& a, const Log& b, Lsn lsn,
                        const logstore::History& history) {
  for (const Log* log : {&a, &b}) {
    if (log->Check(lsn, history) == Log::Validity::kValid) continue;
    return absl::StrCat("LSN ", lsn.value(), " lies below the watermark, but ",
                        log == &a ? "the first" : "the other",
                        " replica has no valid record there");
  }
  // A value that came back too late for its own place is in only one of them.
  const bool missing_in_a =
      a.HeaderAt(lsn).type == logstore::RecordType::kMissing;
  const bool missing_in_b =
      b.HeaderAt(lsn).type == logstore::RecordType::kMissing;
  if (missing_in_a != missing_in_b &&
      logstore::RecordBytes(a.HeaderAt(lsn)) ==
          logstore::RecordBytes(b.HeaderAt(lsn))) {
    return "";
  }
  // Nobody needs the bytes behind a record, up to its alignment. A crash may
  // keep them from arriving.
  const RecordHeader& header = a.HeaderAt(lsn);
  const uint64_t length =
      std::min(logstore::TransferBytes(header),
               sizeof(header) + header.key_bytes + header.value_bytes);
  bool is_same = std::memcmp(a.At(lsn), b.At(lsn), length) == 0;
  logstore::ForEachMember(header, [&](const RecordHeader& member) {
    is_same = is_same && std::memcmp(&member, b.At(Lsn(member.lsn)),
                                     sizeof(member) + member.key_bytes +
                                         member.value_bytes) == 0;
  });
  if (is_same) return "";
  return absl::StrCat("the record at LSN ", lsn.value(),
                      " differs between the replicas");
}

std::string CheckSegment(const Log& a, const Log& b, uint64_t number,
                         Lsn committed, const logstore::History& history) {
  const Lsn end = std::min(a.SegmentStart(number + 1), committed);
  for (Lsn lsn = a.SegmentStart(number); lsn < end;) {
    std::string problem = CheckRecord(a, b, lsn, history);
    if (!problem.empty()) return problem;
    lsn = a.After(lsn, logstore::RecordBytes(a.HeaderAt(lsn)));
  }
  return "";
}

std::string CheckPair(Pool* first, Pool* other, ShardId shard, Lsn committed) {
  const auto state = first->LoadState(shard);
  const auto other_state = other->LoadState(shard);
  if (!state.ok()) return std::string(state.status().message());
  if (!other_state.ok()) return std::string(other_state.status().message());
  Log a(first, shard), b(other, shard);
  a.RaiseFloor(state->floor);
  b.RaiseFloor(other_state->floor);
  for (const logstore::SegmentInfo& segment : first->Segments(shard)) {
    if (a.SegmentStart(segment.number) >= committed) continue;
    if (!a.HasSegment(segment.number) || !b.HasSegment(segment.number)) {
      continue;
    }
    std::string problem =
        CheckSegment(a, b, segment.number, committed, state->history);
    if (!problem.empty()) return problem;
  }
  return "";
}

struct Newest {
  uint64_t version = 0;
  uint64_t lsn = 0;
  bool tombstone = false;
  uint64_t expiry = 0;
  std::string value;
  bool typed = false;
  bool operator==(const Newest&) const = default;
};
using Keys = std::map<std::string, Newest>;

struct Contents {
  Keys keys;
  std::vector<const RecordHeader*> missing;  // in the pool
};

// Reads the records below `committed` as a restart would, by key, and the
// newest time. Returns a problem if it finds damage.
std::string ReadKeys(Pool* pool, ShardId shard, Lsn committed,
                     Contents* contents, uint64_t* time) {
  const auto state = pool->LoadState(shard);
  if (!state.ok()) return std::string(state.status().message());
  const auto take = [contents, time](const RecordHeader& record) {
    if (record.type == logstore::RecordType::kTime) {
      *time = std::max(*time, record.request);
    }
    if (record.type == logstore::RecordType::kMissing) {
      contents->missing.push_back(&record);
    }
    if (!logstore::IsKeyed(record)) return;
    const Newest found{.version = logstore::VersionOf(record),
                       .lsn = record.lsn,
                       .tombstone = logstore::IsTombstone(record),
                       .expiry = logstore::ExpiryOf(record),
                       .value = std::string(logstore::ValueOf(record)),
                       .typed = logstore::IsTyped(record)};
    Newest& newest = contents->keys[std::string(logstore::KeyOf(record))];
    if (std::pair(found.version, found.lsn) >
        std::pair(newest.version, newest.lsn)) {
      newest = found;
    }
  };
  Log log(pool, shard);
  logstore::SettledLog settled(pool, shard);
  for (const auto& segment : log.RaiseFloor(state->floor)) {
    settled.AddSegment(segment);
  }
  settled.LoadGathered();
  if (!logstore::VisitSettled(&settled, take).empty()) {
    return "a settled record is damaged";
  }
  for (Lsn lsn = log.begin(); lsn < committed;) {
    const RecordHeader& record = log.HeaderAt(lsn);
    take(record);
    logstore::ForEachMember(record, take);
    lsn = log.After(lsn, logstore::RecordBytes(record));
  }
  return "";
}

// A tombstone counts as no key, and so does a key that has expired.
// A missing value that has expired hides the older versions of its key.
Keys LiveKeys(Contents contents, uint64_t time) {
  for (const RecordHeader* missing : contents.missing) {
    if (!logstore::HasExpired(*missing, time)) continue;
    std::erase_if(contents.keys, [missing](const auto& key) {
      return key.second.version < missing->lsn &&
             HashKey(key.first) == logstore::KeyHashOf(*missing);
    });
  }
  std::erase_if(contents.keys, [time](const auto& key) {
    return key.second.tombstone ||
           (key.second.expiry != 0 && key.second.expiry <= time);
  });
  return std::move(contents.keys);
}

std::string CheckKeys(Pool* first, Pool* other, ShardId shard, Lsn committed) {
  Contents in_first, in_other;
  uint64_t time = 0;
  std::string problem = ReadKeys(first, shard, committed, &in_first, &time);
  if (problem.empty()) {
    problem = ReadKeys(other, shard, committed, &in_other, &time);
  }
  Keys a = LiveKeys(std::move(in_first), time);
  Keys b = LiveKeys(std::move(in_other), time);
  // Each replica forgets the keys that a split has moved in its own time.
  const auto has_moved = [&](const auto& key) {
    const ShardCounts& counts = first->shard_counts();
    return counts.was_split() &&
           first->placement().ShardOf(key.first, HashKey(key.first)) != shard;
  };
  std::erase_if(a, has_moved);
  std::erase_if(b, has_moved);
  if (!problem.empty() || a == b) return problem;
  const auto [in_a, in_b] =
      std::mismatch(a.begin(), a.end(), b.begin(), b.end());
  const std::string& key =
      in_a == a.end() || (in_b != b.end() && in_b->first < in_a->first)
          ? in_b->first
          : in_a->first;
  return absl::StrCat("key ", key, " has version ", a[key].version, " and ",
                      b[key].version, " in what a restart would find");
}

Lsn EndOf(Pool* pool, ShardId shard, Lsn from) {
  const auto state = pool->LoadState(shard);
  if (!state.ok()) return from;  // CheckPair reports it
  Log log(pool, shard);
  log.RaiseFloor(state->floor);
  Lsn lsn = std::max(from, log.begin());
  while (log.Check(lsn, state->history) == Log::Validity::kValid) {
    lsn = log.After(lsn, logstore::RecordBytes(log.HeaderAt(lsn)));
  }
  return lsn;
}

}  // namespace

std::optional<Lsn> CommonEnd(const std::vector<Pool*>& replicas, ShardId shard,
                             Lsn from) {
  const Lsn end = EndOf(replicas[0], shard, from);
  for (size_t i = 1; i < replicas.size(); ++i) {
    if (EndOf(replicas[i], shard, from) != end) return std::nullopt;
  }
  return end;
}

Verdict CheckLogIdentity(const std::vector<Pool*>& replicas, ShardId shard,
                         Lsn committed, bool lacks_values) {
  for (size_t i = 1; i < replicas.size(); ++i) {
    std::string problem = CheckPair(replicas[0], replicas[i], shard, committed);
    if (problem.empty() && !lacks_values) {
      problem = CheckKeys(replicas[0], replicas[i], shard, committed);
    }
    if (problem.empty()) continue;
    return {absl::StrCat("shard ", shard.value(), ", servers ",
                         replicas[0]->geometry().server.value(), " and ",
                         replicas[i]->geometry().server.value(), ": ",
                         problem)};
  }
  return {};
}

}  // namespace whale::checkers
