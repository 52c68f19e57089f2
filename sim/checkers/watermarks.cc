#include "sim/checkers/watermarks.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace whale::checkers {

void Watermarks::Fail(const ReplicaSays& now, const std::string& problem) {
  if (!verdict_.ok()) return;
  verdict_.problem = absl::StrCat("server ", now.server, ", shard ", now.shard,
                                  ", epoch ", now.epoch, ": ", problem);
}

void Watermarks::Observe(const ReplicaSays& now) {
  if (now.damaged) {
    last_.erase({now.server, now.shard});
    return;
  }
  Shard& shard = shards_[now.shard];
  CheckAlone(now, &shard);
  CheckProgress(now);
  if (now.epoch >= shard.first_epoch) {
    CheckStarts(now, &shard);
    CheckEpoch(now, &shard);
    CheckTime(now, &shard);
  }
  last_[{now.server, now.shard}] = now;
}

void Watermarks::ForgetBefore(uint32_t shard, uint64_t epoch) {
  auto& epochs = shards_[shard].epochs;
  epochs.erase(epochs.begin(), epochs.lower_bound(epoch));
}

void Watermarks::ForgetSkipped(uint32_t shard, uint64_t epoch,
                               uint64_t unused_from) {
  std::erase_if(shards_[shard].epochs, [=](const auto& earlier) {
    return earlier.first < epoch && earlier.second.committed <= unused_from;
  });
}

void Watermarks::BeginAnew(uint32_t shard, uint64_t epoch) {
  ForgetBefore(shard, epoch);
  Shard& state = shards_[shard];
  state.starts.erase(state.starts.begin(), state.starts.lower_bound(epoch));
  state.first_epoch = std::max(state.first_epoch, epoch);
}

void Watermarks::CheckAlone(const ReplicaSays& now, Shard* shard) {
  shard->longest = std::max(shard->longest, now.announced);
  if (now.phase != ReplicaSays::Phase::kActive) return;
  const auto at_most = [&](const char* what, uint64_t value, const char* limit,
                           uint64_t most) {
    if (value > most) {
      Fail(now, absl::StrCat(what, " ", value, " is above ", limit, " ", most));
    }
  };
  at_most("durable", now.durable, "announced", now.announced);
  at_most("applied", now.applied, "announced", now.announced);
  if (now.primary) {
    at_most("replicated", now.replicated, "durable", now.durable);
  }
  // Segments are numbered from 1, by position. The cleaner holds one more slot.
  at_most("segments held", now.log_bytes / segment_bytes_, "those needed",
          shard->longest / segment_bytes_ + segments_ahead_ + 1);
}

void Watermarks::CheckProgress(const ReplicaSays& now) {
  const auto it = last_.find({now.server, now.shard});
  if (it == last_.end()) return;
  const ReplicaSays& before = it->second;
  if (before.process != now.process || before.epoch != now.epoch ||
      before.phase != ReplicaSays::Phase::kActive ||
      now.phase != ReplicaSays::Phase::kActive) {
    return;
  }
  const auto not_back = [&](const char* what, uint64_t from, uint64_t to) {
    if (to < from) {
      Fail(now, absl::StrCat(what, " goes back from ", from, " to ", to));
    }
  };
  not_back("announced", before.announced, now.announced);
  not_back("durable", before.durable, now.durable);
  not_back("committed", before.committed, now.committed);
  not_back("applied", before.applied, now.applied);
  not_back("replicated", before.replicated, now.replicated);
  if (!before.time_may_restart) not_back("time", before.time, now.time);
}

void Watermarks::CheckStarts(const ReplicaSays& now, Shard* shard) {
  for (const auto& [epoch, start] : now.starts) {
    const auto [it, first] = shard->starts.emplace(epoch, start);
    if (it->second != start) {
      Fail(now, absl::StrCat("epoch ", epoch, " starts at ", start,
                             " here, at ", it->second, " elsewhere"));
    }
    if (!first) continue;
    for (const auto& [earlier, state] : shard->epochs) {
      if (earlier >= epoch || state.committed <= start) continue;
      Fail(now,
           absl::StrCat("epoch ", epoch, " starts at ", start, ", but epoch ",
                        earlier, " had committed up to ", state.committed));
    }
  }
}

void Watermarks::CheckEpoch(const ReplicaSays& now, Shard* shard) {
  Epoch& epoch = shard->epochs[now.epoch];
  const auto was_active = epoch.processes.find(now.server);
  if (now.phase == ReplicaSays::Phase::kStopped &&
      was_active != epoch.processes.end() &&
      was_active->second == now.process) {
    epoch.least_stopped = std::min(epoch.least_stopped, now.announced);
  } else if (now.phase == ReplicaSays::Phase::kActive) {
    epoch.processes[now.server] = now.process;
    epoch.committed = std::max(epoch.committed, now.committed);
    const auto start = shard->starts.find(now.epoch);
    if (start != shard->starts.end() && now.committed > start->second) {
      epoch.committed_here = std::max(epoch.committed_here, now.committed);
    }
    if (now.primary) {
      if (epoch.primary != 0 && epoch.primary != now.server) {
        Fail(now, absl::StrCat("server ", epoch.primary,
                               " is primary of this epoch as well"));
      }
      epoch.primary = now.server;
    }
    for (auto it = shard->starts.upper_bound(now.epoch);
         it != shard->starts.end(); ++it) {
      if (it->second >= now.committed) continue;
      Fail(now, absl::StrCat("committed up to ", now.committed, ", but epoch ",
                             it->first, " starts at ", it->second));
    }
  }
  if (epoch.least_stopped < epoch.committed_here) {
    Fail(now, absl::StrCat("a member stopped with ", epoch.least_stopped,
                           " announced, but up to ", epoch.committed_here,
                           " was committed"));
  }
}

void Watermarks::CheckTime(const ReplicaSays& now, Shard* shard) {
  if (!now.primary || now.phase != ReplicaSays::Phase::kActive ||
      now.time_may_restart) {
    return;
  }
  Epoch& epoch = shard->epochs[now.epoch];
  epoch.least_time = std::min(epoch.least_time, now.time);
  epoch.latest_time = std::max(epoch.latest_time, now.time);
  uint64_t latest = 0;
  for (const auto& [number, said] : shard->epochs) {
    if (said.least_time < latest) {
      Fail(now, absl::StrCat("the time of epoch ", number, " begins at ",
                             said.least_time, ", after an epoch that reached ",
                             latest));
    }
    latest = std::max(latest, said.latest_time);
  }
}

}  // namespace whale::checkers
