// Crosses the fates of four pools and of the store. The operator does what the
// status prints.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "sim/recovery/cell_fixture.h"
#include "tests/support/test_size.h"

namespace whale::sim::table_test {
namespace {

using control::Contains;

class RecoveryTable : public CellTest,
                      public ::testing::WithParamInterface<uint64_t> {
 protected:
  // What has happened to a shard since the faults.
  struct Course {
    std::vector<std::string> late_keys;  // acknowledged, and not rejected since
    bool is_rejected = false;  // the operator has given up the holders' branch
    bool has_consent = false;
  };

  void RunCell(const Cell& cell) {
    // Three empty pools and an empty store are a new cluster.
    const auto is_empty = [](PoolFate fate) {
      return fate == PoolFate::kWiped || fate == PoolFate::kAbsent;
    };
    const bool founders_are_empty =
        cell.store == StoreFate::kEmpty &&
        std::all_of(cell.pools.begin(), cell.pools.end() - 1, is_empty);
    if (founders_are_empty && is_empty(cell.FateOf(4))) return;
    SCOPED_TRACE(cell.Text());
    ASSERT_NO_FATAL_FAILURE(Prepare(cell));
    courses_ = {};
    commands_.clear();
    const std::array<bool, kShards> must_serve = {ServesByItself(cell, 0),
                                                  ServesByItself(cell, 1)};
    if (founders_are_empty) Restart(4);
    for (const uint32_t id : cell.order) {
      if (cell.FateOf(id) == PoolFate::kAbsent) continue;
      StartAndWait({id});
      if (cell.is_impatient) FollowAllAdvice();
      Probe(cell);
    }
    for (uint32_t s = 0; s < kShards; ++s) {
      if (!must_serve[s] || cell.is_impatient) continue;
      EXPECT_EQ(
          Call({.type = OperationType::kPut, .key = KeyIn(s, "alone")}).status,
          absl::OkStatus())
          << "shard " << s << " needs an operator" << Warnings();
    }
    StartAndWait({});
    FollowAllAdvice();
    StartAndWait(cell.order);  // absent hosts are replaced
    FollowAllAdvice();
    ASSERT_TRUE(BecomesWhole()) << "does not heal" << commands_ << Warnings();
    for (uint32_t s = 0; s < kShards; ++s) CheckKeys(s);
  }

 private:
  // As docs/guarantees.md promises. Two old pools may fork the shard.
  bool ServesByItself(const Cell& cell, uint32_t shard) {
    if (cell.store != StoreFate::kCurrent) return false;
    const Servers& holders = truths_[shard].holders;
    const auto starting = std::ranges::count_if(
        Stored(shard).placed(),
        [&](uint32_t id) { return cell.FateOf(id) != PoolFate::kAbsent; });
    return holders.size() >= 2 || (HasRunningHolder(shard) && starting >= 2);
  }

  bool HasRunningHolder(uint32_t shard) {
    return std::ranges::any_of(truths_[shard].holders, [this](uint32_t id) {
      return ServerOf(id).running() && Refusal(id).empty();
    });
  }
  std::string Refusal(uint32_t id) {
    return ServerOf(id).running() ? ServerOf(id).server()->why_over() : "";
  }

  // Clients write to whatever serves, so that a second branch has something to
  // lose.
  void Probe(const Cell& cell) {
    for (uint32_t s = 0; s < kShards; ++s) {
      if (!IsActive(s)) continue;
      if (cell.is_marked && cell.Count(PoolFate::kOldCopy) == 0 &&
          !courses_[s].has_consent) {
        EXPECT_FALSE(absl::IsNotFound(Get(truths_[s].new_keys.back()).status()))
            << "a marked store serves an old state of shard " << s << commands_;
      }
      const std::string key = KeyIn(s, absl::StrCat("late", world_->now_ns()));
      if (Put(key, ValueOf(key)).ok()) courses_[s].late_keys.push_back(key);
    }
  }

  // A refused server prints its advice itself.
  void AddRefusedServers() {
    for (uint32_t id = 1; id <= 4; ++id) {
      proto::ServerRequest request;
      request.set_server_id(id);
      if (Refusal(id).empty() ||
          !cluster_->coordinator().Ask([&](proto::StoredState* state) {
            return control::PlanAddServer(request, state);
          })) {
        continue;
      }
      absl::StrAppend(&commands_, "; add-server ", id);
      Kill(id);
      Run(100 * kMillisecond);
      StartAndWait({id});
    }
  }

  // Where the status offers several commands, any of them must be safe.
  void FollowAllAdvice() {
    for (int round = 0; round < 10; ++round) {
      AddRefusedServers();
      const std::vector<std::string> advice = AdviceIn(Warnings());
      if (advice.empty()) return;
      const std::string& command =
          advice[world_->random().Below(advice.size())];
      const Followed followed = Follow(command, cluster_.get());
      absl::StrAppend(&commands_, "; ", command);
      ASSERT_NE(followed.kind, Followed::Kind::kRefused)
          << "advice is refused" << commands_ << Warnings();
      for (const uint32_t shard : followed.shards) Note(followed, shard);
      StartAndWait({});
    }
    ADD_FAILURE() << "the advice does not end" << commands_ << Warnings();
  }

  void Note(const Followed& followed, uint32_t shard) {
    Course& course = courses_[shard];
    course.has_consent |= followed.kind != Followed::Kind::kHarmless;
    if (followed.kind == Followed::Kind::kGivesUp) {
      course.is_rejected |= !HasRunningHolder(shard);
    } else if (followed.kind == Followed::Kind::kChooses) {
      course.is_rejected |= !Contains(truths_[shard].holders, followed.server);
      course.late_keys.clear();
    }
  }

  // All replicas must agree on each key.
  size_t CountLost(uint32_t shard, const std::vector<std::string>& keys) {
    const control::ServerList members = Stored(shard).members();
    return std::ranges::count_if(keys, [&](const std::string& key) {
      const auto absent = std::ranges::count_if(members, [&](uint32_t id) {
        const auto got =
            Call({.type = OperationType::kGet, .key = key, .replica = id});
        EXPECT_TRUE(absl::IsNotFound(got.status) || got.value == ValueOf(key))
            << key << ": " << got.status;
        return !got.status.ok();
      });
      EXPECT_TRUE(absent == 0 || absent == members.size())
          << "replicas differ in " << key << commands_;
      return absent > 0;
    });
  }

  void CheckKeys(uint32_t shard) {
    const Truth& truth = truths_[shard];
    const std::string where = absl::StrCat(" in shard ", shard, commands_);
    const size_t old_lost = CountLost(shard, truth.old_keys);
    const size_t new_lost = CountLost(shard, truth.new_keys);
    EXPECT_EQ(CountLost(shard, courses_[shard].late_keys), 0U)
        << "late writes are destroyed" << where;
    if (!truth.holders.empty() && !courses_[shard].is_rejected) {
      EXPECT_EQ(old_lost + new_lost, 0U) << "writes are destroyed" << where;
    }
    if (old_lost > 0 || (new_lost > 0 && truth.has_evidence)) {
      EXPECT_NE(cluster_->coordinator()
                    .map()
                    ->shards(static_cast<int>(shard))
                    .lost_epoch(),
                0U)
          << "a loss is not named" << where;
    }
  }

  std::array<Course, kShards> courses_;
  std::string commands_;
};

constexpr uint64_t kParts = 2;

// WHALE_CELLS is FIRST[,LAST[,STRIDE]].
TEST_P(RecoveryTable, NoAdviceDestroysData) {
  std::vector<uint64_t> range = {0, Cell::kCount - 1,
                                 SampleOrFull<uint64_t>(37, 1)};
  if (const char* cells = std::getenv("WHALE_CELLS")) {
    const std::vector<std::string> words = absl::StrSplit(cells, ',');
    range = {0, std::stoul(words[0]), 1};
    for (size_t i = 0; i < words.size(); ++i)
      range.at(i) = std::stoul(words[i]);
  }
  for (uint64_t n = range[0] + GetParam() * range[2]; n <= range[1];
       n += kParts * range[2]) {
    RunCell(Cell(n));
  }
}
INSTANTIATE_TEST_SUITE_P(Part, RecoveryTable,
                         ::testing::Range<uint64_t>(0, kParts));

}  // namespace
}  // namespace whale::sim::table_test
