#include "sim/crossing/row.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace whale::sim::crossing {

Rows MakeRows(Stage* stage) {
  Rows rows = MakeKeyRows(stage);
  if (stage->cluster().setup().key_tags) {
    rows.push_back(MakeTransactionRow(stage));
  }
  for (const auto make :
       {MakeCountRow, MakeListRow, MakeVolumeRow, MakeWatchRow}) {
    rows.push_back(make(stage));
  }
  return rows;
}

Rows MakeKeyRows(Stage* stage) {
  Rows rows;
  for (const auto make : {MakePutRow, MakeGetRow, MakeScanRow}) {
    rows.push_back(make(stage));
  }
  return rows;
}

Row::Row(Stage* stage, const char* name, int64_t max_pause_ns)
    : stage_(stage),
      name_(name),
      max_pause_ns_(max_pause_ns),
      client_(stage->cluster().AddClient()) {}

void Row::Later(std::function<void()> action) {
  World& world = stage_->world();
  world.After(world.Between(1, is_ready() ? max_pause_ns_ : kMillisecond),
              std::move(action));
}

void Row::Start() {
  Later([this] {
    if (is_stopped_) return;
    is_busy_ = true;
    began_ns_ = stage_->now_ns();
    Step();
  });
}

void Row::EndStep(const absl::Status& status, int64_t since_ns) {
  is_busy_ = false;
  ++steps_;
  if (status.ok()) {
    ++successes_;
  } else {
    stage_->judge().OnError(name_, status, since_ns);
  }
  if (status.ok() || absl::IsDataLoss(status) || absl::IsNotFound(status)) {
    settled_ns_ = began_ns_;
  }
  Start();
}

void Row::Wrong(const std::string& what) {
  stage_->judge().Fail(Result::kSafety,
                       absl::StrCat("wrong success of ", name_, ": ", what));
}

void Row::Check(const std::string& key, const Found& found, Span read) {
  if (stage_->ledger().MayFind(key, found, read)) return;
  Wrong(absl::StrCat(key, " has ", TextOf(found), ", which it cannot have"));
}

void Row::Read(const std::string& key, ReadDone done) {
  client_->Submit(
      {.key = key,
       .any_replica = stage_->random().Chance(0.5),
       .timeout_ns = kTimeoutNs},
      [this, key, began_ns = stage_->now_ns(),
       done = std::move(done)](const client::OperationResult& result) {
        if (!result.status.ok() && !absl::IsNotFound(result.status)) {
          done(result.status, std::nullopt, 0);
          return;
        }
        const Found found =
            result.status.ok() ? Found(NumberIn(result.value)) : std::nullopt;
        Check(key, found, {began_ns, stage_->now_ns()});
        done(absl::OkStatus(), found, found ? result.version : 0);
      });
}

}  // namespace whale::sim::crossing
