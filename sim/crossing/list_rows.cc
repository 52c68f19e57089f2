// The rows that visit all keys. They pause between pages, so that events fall
// in between.
#include <set>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "client/base/key_list.h"
#include "client/readers/list_walk.h"
#include "proto/shard_counts.h"
#include "sim/crossing/row.h"

namespace whale::sim::crossing {
namespace {

class PagedRow : public Row {
 public:
  PagedRow(Stage* stage, const char* name, wire::ListMode mode)
      : Row(stage, name, 60 * kMillisecond), mode_(mode) {}

 protected:
  virtual void Clear() = 0;
  virtual void TakePage(std::string_view page) = 0;
  virtual void CheckAll() = 0;

 private:
  void Step() override {
    Clear();
    AskFrom("");
  }

  void AskFrom(const std::string& cursor) {
    client().Submit({.type = client::OperationType::kList,
                     .key = kKeyPrefix,
                     .value = cursor,
                     .most_keys = 4 * stage().random().Below(4),
                     .timeout_ns = kTimeoutNs,
                     .list_mode = mode_},
                    [this, cursor](const client::OperationResult& result) {
                      OnPage(cursor, result);
                    });
  }

  void OnPage(const std::string& cursor,
              const client::OperationResult& result) {
    if (!result.status.ok()) return EndStep(result.status);
    TakePage(result.value);
    const std::string next =
        client::CursorAfterPage(cursor, client::HeaderOf(result.value).next,
                                CountsOf(client().core()->map()));
    if (!next.empty()) return Later([this, next] { AskFrom(next); });
    CheckAll();
    EndStep(absl::OkStatus());
  }

  const wire::ListMode mode_;
};

class CountRow final : public PagedRow {
 public:
  explicit CountRow(Stage* stage)
      : PagedRow(stage, "count", wire::ListMode::kCount) {}

 private:
  void Clear() override { count_ = 0; }
  void TakePage(std::string_view page) override {
    count_ += client::CountIn(page).value_or(wire::KeyCount{}).keys;
  }
  void CheckAll() override {
    const Ledger& ledger = stage().ledger();
    uint64_t min = 0;
    uint64_t max = 0;
    for (const auto& [key, writes] : ledger.writes()) {
      min += ledger.MayFind(key, std::nullopt, span()) ? 0 : 1;
      max += ledger.MayExist(key, span()) ? 1 : 0;
    }
    if (count_ >= min && count_ <= max) return;
    Wrong(absl::StrCat(count_, " keys instead of ", min, " to ", max));
  }

  uint64_t count_ = 0;
};

class ListRow final : public PagedRow {
 public:
  explicit ListRow(Stage* stage)
      : PagedRow(stage, "list", wire::ListMode::kKeys) {}

 private:
  void Clear() override { keys_.clear(); }
  void TakePage(std::string_view page) override {
    client::ForEachKey(page,
                       [this](const wire::ListedKey&, std::string_view listed) {
                         const std::string key(listed);
                         if (!stage().ledger().MayExist(key, span())) {
                           Wrong(absl::StrCat(key, " is listed, but absent"));
                         }
                         if (!keys_.insert(key).second && !HasChanged(key)) {
                           Wrong(absl::StrCat(key, " is listed twice"));
                         }
                       });
  }
  bool HasChanged(const std::string& key) const {
    const Ledger& ledger = stage().ledger();
    return ledger.writes().at(key).back().span.end_ns >= span().begin_ns ||
           ledger.MayBeUndone(key, span().begin_ns);
  }
  void CheckAll() override {
    for (const auto& [key, writes] : stage().ledger().writes()) {
      if (!keys_.contains(key)) Check(key, std::nullopt, span());
    }
  }

  std::set<std::string> keys_;
};

}  // namespace

std::unique_ptr<Row> MakeCountRow(Stage* stage) {
  return std::make_unique<CountRow>(stage);
}

std::unique_ptr<Row> MakeListRow(Stage* stage) {
  return std::make_unique<ListRow>(stage);
}

}  // namespace whale::sim::crossing
