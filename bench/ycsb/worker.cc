#include "bench/ycsb/worker.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "bench/monotonic.h"

namespace whale::bench::ycsb {
namespace {

constexpr int64_t kLongestWaitNs = 10'000'000;
// What a sleep may take longer than asked: so much sooner it ends, and what is
// left is spun, so that an operation starts when it is due.
constexpr int64_t kOversleepNs = 100'000;

// Streams of one seed that have nothing in common.
uint64_t StreamSeed(uint64_t seed, uint64_t thread, uint64_t stream) {
  return FnvHash64(FnvHash64(FnvHash64(seed) + thread) + stream);
}

}  // namespace

Worker::Worker(Phase phase, const RunOptions& options, const Share& share,
               InsertSequence* sequence, Store* store,
               const std::atomic<bool>* cancel)
    : phase_(phase),
      options_(options),
      sequence_(sequence),
      store_(store),
      cancel_(cancel),
      share_(share),
      is_limited_(phase == Phase::kRun || options.limits_load),
      open_loop_(is_limited_ && options.rate > 0),
      stamps_(
          StreamSeed(options.seed, share.first, phase == Phase::kLoad ? 1 : 2)),
      keys_(options.keys),
      values_(options.value_bytes, options.fields),
      slots_(options.pipeline) {
  if (phase == Phase::kRun) {
    chooser_.emplace(options.workload, sequence,
                     StreamSeed(options.seed, share.first, 3), options.range,
                     options.operations);
  }
  for (uint32_t i = options.pipeline; i > 0; --i) free_.push_back(i - 1);
}

void Worker::Run(int64_t start_ns) {
  SleepUntil(start_ns);
  if (phase_ == Phase::kRun && options_.warmup_ns > 0) {
    Stage(start_ns, start_ns + options_.warmup_ns, kNoOperationLimit);
    if (cancel_->load(std::memory_order_relaxed)) return;
    result_ = PhaseResult{};
    done_.store(0, std::memory_order_relaxed);
    failed_.store(0, std::memory_order_relaxed);
    start_ns += options_.warmup_ns;
  }
  result_.start_unix_ms = absl::ToUnixMillis(
      absl::Now() - absl::Nanoseconds(MonotonicNs() - start_ns));
  const bool has_end = is_limited_ && options_.max_time_ns > 0;
  Stage(start_ns, has_end ? start_ns + options_.max_time_ns : INT64_MAX,
        share_.total);
  result_.elapsed_ns = MonotonicNs() - start_ns;
  result_.operations = done();
  result_.failed = failed();
}

void Worker::Stage(int64_t start_ns, int64_t end_ns, uint64_t total) {
  next_ = share_.first;
  stage_total_ = total;
  stage_start_ns_ = start_ns;
  stage_end_ns_ = end_ns;
  while (More() || free_.size() < slots_.size()) {
    StartDue();
    Wait();
  }
}

bool Worker::More() const {
  if (cancel_->load(std::memory_order_relaxed)) return false;
  return next_ < stage_total_ &&
         (stage_end_ns_ == INT64_MAX || MonotonicNs() < stage_end_ns_);
}

int64_t Worker::DueNs() const {
  return stage_start_ns_ +
         static_cast<int64_t>(static_cast<double>(next_) * 1e9 / options_.rate);
}

// What starts together is timed from the same moment: with a closed loop that
// of the first.
void Worker::StartDue() {
  if (free_.empty()) return;
  const int64_t now_ns = MonotonicNs();
  while (!free_.empty() && More()) {
    int64_t start_ns = now_ns;
    if (open_loop_) {
      start_ns = DueNs();
      if (start_ns > now_ns) return;
    }
    const uint32_t slot = free_.back();
    free_.pop_back();
    Start(slot, start_ns);
    next_ += share_.step;
  }
}

// For an answer, or until the next operation is due.
void Worker::Wait() {
  int64_t wait_ns = kLongestWaitNs;
  if (open_loop_ && !free_.empty() && More()) {
    const int64_t left_ns = DueNs() - MonotonicNs() - kOversleepNs;
    wait_ns = std::clamp<int64_t>(left_ns, 0, kLongestWaitNs);
    if (free_.size() == slots_.size() && wait_ns > 0) {
      // A store that is idle may wait, too, and the operation would start late.
      SleepUntil(MonotonicNs() + std::exchange(wait_ns, 0));
    }
  }
  store_->Poll(wait_ns);
}

void Worker::Start(uint32_t slot, int64_t start_ns) {
  Slot& s = slots_[slot];
  s.kind =
      phase_ == Phase::kLoad ? OperationKind::kInsert : chooser_->NextKind();
  if (phase_ == Phase::kLoad) {
    s.number = options_.range.first + next_;
  } else if (s.kind == OperationKind::kInsert) {
    s.record = sequence_->Next();
    s.number = sequence_->NumberOf(s.record);
  } else {
    s.number = chooser_->NextRecord();
  }
  s.start_ns = s.half_ns = start_ns;
  s.has_failed = false;
  s.read_bytes = s.written_bytes = 0;
  if (s.kind == OperationKind::kRead ||
      s.kind == OperationKind::kReadModifyWrite) {
    StartRead(slot);
  } else if (s.kind == OperationKind::kScan) {
    StartScan(slot);
  } else {
    StartWrite(slot);
  }
}

void Worker::StartRead(uint32_t slot) {
  store_->Read(
      keys_.Of(slots_[slot].number),
      [this, slot](absl::StatusOr<std::string> value) { OnRead(slot, value); });
}

void Worker::StartWrite(uint32_t slot) {
  const uint64_t number = slots_[slot].number;
  const std::string_view value = values_.Make(number, stamps_.Next());
  slots_[slot].written_bytes = value.size();
  const auto done = [this, slot](absl::Status status) {
    OnWritten(slot, status);
  };
  if (slots_[slot].kind == OperationKind::kInsert) {
    store_->Insert(keys_.Of(number), value, done);
  } else {
    store_->Write(keys_.Of(number), value, done);
  }
}

void Worker::StartScan(uint32_t slot) {
  const auto count = static_cast<uint32_t>(chooser_->NextScanLength());
  store_->Scan(keys_.Of(slots_[slot].number), count,
               [this, slot, count](
                   const absl::StatusOr<std::vector<ycsb::Record>>& records) {
                 OnScanned(slot, count, records);
               });
}

// Only of the first record is the number known, and so the value.
void Worker::OnScanned(
    uint32_t slot, uint64_t count,
    const absl::StatusOr<std::vector<ycsb::Record>>& records) {
  Slot& s = slots_[slot];
  if (records.ok()) {
    for (const ycsb::Record& record : *records)
      s.read_bytes += record.value.size();
  }
  const std::string_view start = keys_.Of(s.number);
  absl::Status status = records.status();
  if (status.ok() && (records->empty() || records->front().key > start)) {
    status = absl::NotFoundError("the first record is absent");
  }
  if (Count(&s, s.kind, status, s.start_ns) &&
      (records->size() > count || records->front().key != start ||
       !values_.Matches(s.number, records->front().value) ||
       std::adjacent_find(records->begin(), records->end(),
                          [](const auto& a, const auto& b) {
                            return a.key >= b.key;
                          }) != records->end())) {
    CountWrongValue(&s, s.kind,
                    "the scan from " + std::string(start) +
                        " has a wrong value, order or length");
  }
  Finish(slot);
}

void Worker::CountWrongValue(Slot* slot, OperationKind kind,
                             const std::string& what) {
  ++result_.kinds[static_cast<int>(kind)].wrong_value;
  NoteFailure(slot, "WRONG_VALUE", what);
}

void Worker::OnRead(uint32_t slot, const absl::StatusOr<std::string>& value) {
  Slot& s = slots_[slot];
  const bool ok = Count(&s, OperationKind::kRead, value.status(), s.start_ns);
  if (ok) s.read_bytes = value->size();
  if (ok && !values_.Matches(s.number, *value)) {
    const std::string key(keys_.Of(s.number));
    CountWrongValue(
        &s, OperationKind::kRead,
        value->size() == values_.value_bytes()
            ? "the bytes read under " + key +
                  " were never written under that key"
            : absl::StrCat("the value of ", key, " has ", value->size(),
                           " bytes, and is none that this run would write; "
                           "give the fieldcount and fieldlength of the load"));
  }
  if (s.kind == OperationKind::kRead) {
    Finish(slot);
  } else if (!ok) {
    Count(&s, s.kind, value.status(), s.start_ns);
    Finish(slot);
  } else {
    s.half_ns = MonotonicNs();
    StartWrite(slot);
  }
}

void Worker::OnWritten(uint32_t slot, const absl::Status& status) {
  Slot& s = slots_[slot];
  if (s.kind == OperationKind::kReadModifyWrite) {
    Count(&s, OperationKind::kUpdate, status, s.half_ns);
  }
  Count(&s, s.kind, status, s.start_ns);
  if (status.ok() && store_->copies() > 0) ++result_.copies[store_->copies()];
  // A failed insert must not hide the later ones from readers.
  if (phase_ == Phase::kRun && s.kind == OperationKind::kInsert) {
    sequence_->Stored(s.record);
  }
  Finish(slot);
}

bool Worker::Count(Slot* slot, OperationKind kind, const absl::Status& status,
                   int64_t start_ns) {
  OperationStats& stats = result_.kinds[static_cast<int>(kind)];
  finished_ns_ = MonotonicNs();
  if (status.ok() || absl::IsNotFound(status)) {
    status.ok() ? ++stats.ok : ++stats.not_found;
    (status.ok() ? stats.latency_ns : stats.missed_latency_ns[Miss::kNotFound])
        .Record(finished_ns_ - start_ns);
    succeeded_ns_.store(finished_ns_, std::memory_order_relaxed);
    return status.ok();
  }
  ++stats.failed;
  stats.missed_latency_ns[Miss::kFailed].Record(finished_ns_ - start_ns);
  NoteFailure(slot, absl::StatusCodeToString(status.code()),
              std::string(status.message()));
  return false;
}

void Worker::NoteFailure(Slot* slot, const std::string& code,
                         const std::string& text) {
  slot->has_failed = true;
  result_.errors.try_emplace(code, text);
  const std::lock_guard<std::mutex> lock(error_mutex_);
  last_error_ = text;
}

// Into the interval in which it finished.
void Worker::Record(const Slot& slot) {
  const int64_t interval =
      (finished_ns_ - stage_start_ns_) / options_.interval_ns;
  Traffic& traffic = result_.series[interval][slot.kind];
  if (slot.has_failed) {
    ++traffic.failed;
    failed_.store(failed() + 1, std::memory_order_relaxed);
    return;
  }
  traffic.latency_ns.Record(finished_ns_ - slot.start_ns);
  traffic.read_bytes += slot.read_bytes;
  traffic.written_bytes += slot.written_bytes;
}

void Worker::Finish(uint32_t slot) {
  Record(slots_[slot]);
  free_.push_back(slot);
  done_.store(done_.load(std::memory_order_relaxed) + 1,
              std::memory_order_relaxed);
}

}  // namespace whale::bench::ycsb
