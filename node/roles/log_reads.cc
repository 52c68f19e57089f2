#include "node/roles/log_reads.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/planted_bug.h"
#include "common/rare_branch.h"

namespace whale::node {
namespace {

// The limit of one answer. The largest record fits.
constexpr uint64_t kMostBytes = logstore::kMaxRecordBytes;

}  // namespace

void LogReads::Serve(const LogRead& read) {
  if (read.wait_ms == 0 || read.from < parts_.state->committed) {
    ServeNow(read);
    return;
  }
  const auto wait_ns = static_cast<int64_t>(read.wait_ms) * 1'000'000;
  waiting_.push_back({read, parts_.runtime->now_ns + wait_ns});
}

void LogReads::ServeWaiting() {
  for (size_t i = 0; i < waiting_.size();) {
    if (waiting_[i].read.from >= parts_.state->committed &&
        waiting_[i].until_ns > parts_.runtime->now_ns) {
      ++i;
      continue;
    }
    const LogRead read = waiting_[i].read;
    waiting_[i] = waiting_.back();
    waiting_.pop_back();
    ServeNow(read);
  }
}

int64_t LogReads::NextDeadlineNs() const {
  int64_t deadline_ns = INT64_MAX;
  for (const Waiting& waiting : waiting_) {
    deadline_ns = std::min(deadline_ns, waiting.until_ns);
  }
  return deadline_ns;
}

void LogReads::OnConnectionLost(fabric::ConnectionId connection) {
  std::erase_if(waiting_, [connection](const Waiting& waiting) {
    return waiting.read.connection == connection;
  });
}

void LogReads::Stop() {
  for (const Waiting& waiting : std::exchange(waiting_, {})) {
    parts_.answers->Refuse(waiting.read.connection, wire::RequestType::kReadLog,
                           waiting.read.tag, wire::Result::kWrongEpoch);
  }
}

void LogReads::ServeNow(const LogRead& read) {
  if (parts_.gate->IsOpen()) {
    Answer(read);
    return;
  }
  parts_.gate->Await({read.connection, wire::RequestType::kReadLog, read.tag},
                     [this, read] { Answer(read); });
}

void LogReads::Answer(const LogRead& read) {
  const logstore::Log& log = parts_.state->log;
  const Lsn committed = Planted(PlantedBug::kUncommittedTold)
                            ? log.end()
                            : parts_.state->committed;
  std::string_view bytes;
  if (read.from != Lsn() && read.from < committed) {
    if (read.from < log.begin()) {
      RareBranch<"log read: the records are settled">();
      parts_.answers->Refuse(read.connection, wire::RequestType::kReadLog,
                             read.tag, wire::Result::kNotFound);
      return;
    }
    // No record begins in the last bytes of a segment.
    const Lsn from = log.After(read.from, 0);
    const Lsn end =
        std::min(committed, log.SegmentStart(log.SegmentOf(from) + 1));
    if (from < end) {
      bytes = {reinterpret_cast<const char*>(log.At(from)),
               std::min(end - from, kMostBytes)};
    }
  }
  parts_.answers->LogBytes(read.connection, read.tag, read.buffer, bytes,
                           committed);
}

}  // namespace whale::node
