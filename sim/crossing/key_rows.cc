// The rows that read and write single keys, and groups of them.
#include <array>

#include "absl/strings/str_cat.h"
#include "client/base/batch_request.h"
#include "sim/crossing/row.h"
#include "whale/write_outcome.h"

namespace whale::sim::crossing {
namespace {

constexpr uint64_t kPlainKeys = 20;
constexpr uint64_t kGroups = 3;
constexpr uint64_t kMaxPaddingBytes = 600;

Ledger::Outcome OutcomeOf(const absl::Status& status) {
  if (status.ok()) return Ledger::Outcome::kChanged;
  if (absl::IsNotFound(status)) return Ledger::Outcome::kUnchanged;
  return WriteOutcomeOf(status) != WriteOutcome::kNotApplied
             ? Ledger::Outcome::kUnknown
             : Ledger::Outcome::kRefused;
}

class PutRow final : public Row {
 public:
  explicit PutRow(Stage* stage) : Row(stage, "put", 40 * kMillisecond) {}

  bool is_ready() const override { return successes() >= kPlainKeys; }
  bool writes() const override { return true; }

 private:
  // Only after an acknowledged put, so that a watch can tell deletes apart.
  bool Deletes(const std::string& key) {
    if (!is_ready() || !stage().random().Chance(0.2)) return false;
    const Ledger::Write& last = stage().ledger().writes().at(key).back();
    return !last.is_delete && last.is_acknowledged();
  }

  void Step() override {
    Prng& random = stage().random();
    const std::string key = absl::StrCat(
        kKeyPrefix, is_ready() ? random.Below(kPlainKeys) : successes());
    const bool is_delete = Deletes(key);
    const uint64_t number =
        stage().ledger().BeginWrite(key, is_delete, stage().now_ns());
    const std::string value =
        is_delete ? "" : ValueOf(number, random.Below(kMaxPaddingBytes));
    client().Submit({.type = is_delete ? client::OperationType::kDelete
                                       : client::OperationType::kPut,
                     .key = key,
                     .value = value,
                     .timeout_ns = kTimeoutNs},
                    [this, key, number](const client::OperationResult& result) {
                      OnReply(key, number, result.status);
                    });
  }

  void OnReply(const std::string& key, uint64_t number,
               const absl::Status& status) {
    Ledger& ledger = stage().ledger();
    const bool was_absent = absl::IsNotFound(status);
    if (was_absent) {
      // The delete itself does not explain that.
      ledger.EndWrite(key, number, Ledger::Outcome::kRefused, stage().now_ns());
      Check(key, std::nullopt, span());
    }
    ledger.EndWrite(key, number, OutcomeOf(status), stage().now_ns());
    EndStep(was_absent ? absl::OkStatus() : status);
  }
};

class GetRow final : public Row {
 public:
  explicit GetRow(Stage* stage) : Row(stage, "get", 40 * kMillisecond) {}

 private:
  void Step() override {
    Read(absl::StrCat(kKeyPrefix, stage().random().Below(kPlainKeys)),
         [this](const absl::Status& status, Found, uint64_t) {
           EndStep(status);
         });
  }
};

// Reads both keys of a group, and writes both if neither has changed.
class TransactionRow final : public Row {
 public:
  explicit TransactionRow(Stage* stage)
      : Row(stage, "transaction", 100 * kMillisecond) {}

  bool is_ready() const override { return successes() >= kGroups; }
  bool writes() const override { return true; }

 private:
  void Step() override {
    const uint64_t group =
        is_ready() ? stage().random().Below(kGroups) : successes();
    keys_ = {absl::StrCat(kKeyPrefix, "{g", group, "}a"),
             absl::StrCat(kKeyPrefix, "{g", group, "}b")};
    batch_ = {};
    ReadFrom(0);
  }

  void ReadFrom(size_t index) {
    if (index == keys_.size()) return Commit();
    Read(keys_.at(index), [this, index](const absl::Status& status, Found found,
                                        uint64_t version) {
      if (!status.ok()) return EndStep(status);
      found_.at(index) = found;
      batch_.IfVersion(keys_.at(index), version);
      ReadFrom(index + 1);
    });
  }

  void Commit() {
    uint64_t number = 0;
    for (const std::string& key : keys_) {
      number = stage().ledger().BeginWrite(key, false, stage().now_ns());
      batch_.Write({.type = client::OperationType::kPut,
                    .key = key,
                    .value = ValueOf(number, /*padding_bytes=*/20)});
    }
    client().core()->SubmitBatch(
        batch_, /*full_durability=*/false, kTimeoutNs,
        [this, number](const client::OperationResult& result) {
          OnReply(number, result.status);
        });
    client().Wake();
  }

  void OnReply(uint64_t number, const absl::Status& status) {
    for (const std::string& key : keys_) {
      stage().ledger().EndWrite(key, number, OutcomeOf(status),
                                stage().now_ns());
    }
    if (status.ok() && found_[0] != found_[1]) {
      Wrong(absl::StrCat(keys_[0], " had ", TextOf(found_[0]), ", but ",
                         keys_[1], " ", TextOf(found_[1])));
    }
    // Nobody else writes these keys.
    const bool may_conflict =
        is_in_doubt_ || stage().ledger().MayBeUndone(keys_[0], span().begin_ns);
    is_in_doubt_ |= absl::IsDeadlineExceeded(status);
    EndStep(absl::IsFailedPrecondition(status) && may_conflict
                ? absl::OkStatus()
                : status);
  }

  std::array<std::string, 2> keys_;
  std::array<Found, 2> found_;
  client::BatchRequest batch_;
  bool is_in_doubt_ = false;  // an earlier commit may still take effect
};

}  // namespace

std::unique_ptr<Row> MakePutRow(Stage* stage) {
  return std::make_unique<PutRow>(stage);
}

std::unique_ptr<Row> MakeGetRow(Stage* stage) {
  return std::make_unique<GetRow>(stage);
}

std::unique_ptr<Row> MakeTransactionRow(Stage* stage) {
  return std::make_unique<TransactionRow>(stage);
}

}  // namespace whale::sim::crossing
