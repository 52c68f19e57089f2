#include "sim/updater.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/integer_text.h"
#include "common/units.h"
#include "primary/elements/selector.h"
#include "proto/element_requests.h"
#include "whale/write_outcome.h"

namespace whale::sim {
namespace {

using checkers::Answer;
using checkers::UpdateKind;
using client::OperationType;

constexpr size_t kClients = 2;
constexpr size_t kInFlight = 4;
constexpr size_t kInFlightInBursts = 64;
constexpr size_t kLongValueBytes = 1000;
constexpr int64_t kMostBetweenUpdatesNs = 60 * kMillisecond;
constexpr int64_t kReadTimeoutNs = 2 * kSecond;
constexpr int64_t kReadAgainNs = 20 * kMillisecond;
// The whole text is written with each append.
constexpr size_t kMostAppends = 100;

constexpr std::string_view kCountedName = "\1n";  // with its length

std::string EditsOf(UpdateKind kind, const checkers::Update& update) {
  using wire::CollectionType, wire::Edit;
  std::string edits;
  if (kind == UpdateKind::kToggle) {
    const std::string_view member[] = {"member"};
    wire::AppendEdit(CollectionType::kSet,
                     update.removes ? Edit::kRemove : Edit::kPut, member,
                     &edits);
    return edits;
  }
  const std::string_view last[] = {"last", update.piece};
  const std::string_view count[] = {kCountedName.substr(1), "1"};
  wire::AppendEdit(CollectionType::kHash, Edit::kPut, last, &edits);
  wire::AppendEdit(CollectionType::kHash, Edit::kIncrement, count, &edits);
  return edits;
}

int64_t LastEditNumber(std::string_view reply) {
  int64_t last = 0;
  while (const auto number = wire::TakeEditNumber(&reply)) last = *number;
  return last;
}

// -1, which no checker accepts, if the reply to a select has no number.
int64_t SelectedNumber(std::string_view reply) {
  const auto selection = wire::Selection::Parse(reply);
  if (!selection || selection->values.size() != 1) return -1;
  return ParseInteger(selection->values[0].value_or("")).value_or(-1);
}

}  // namespace

void Updater::After(int64_t most_ns, void (Updater::*action)()) {
  const int64_t pause = long_answers_
                            ? most_ns - cluster_->world().now_ns() % most_ns
                            : static_cast<int64_t>(random_.Below(most_ns));
  cluster_->world().After(pause, [this, action, alive = alive_] {
    if (*alive) (this->*action)();
  });
}

void Updater::Start() {
  keys_ = {{.key = "updated-number", .kind = UpdateKind::kIncrement},
           {.key = "updated-text", .kind = UpdateKind::kAppend},
           {.key = "updated-turn", .kind = UpdateKind::kSwap},
           {.key = "updated-hash", .kind = UpdateKind::kEditField},
           {.key = "updated-set", .kind = UpdateKind::kToggle}};
  edits_ = 0;
  clients_.resize(kClients);
  const size_t in_flight = long_answers_ ? kInFlightInBursts : kInFlight;
  for (size_t i = 0; i < kClients * in_flight; ++i) {
    After(kMostBetweenUpdatesNs, &Updater::Update);
  }
}

void Updater::Update() {
  if (stopped_ || updates_left_ == 0) return;
  --updates_left_;
  size_t number = random_.Below(keys_.size());
  if (keys_[number].kind == UpdateKind::kAppend &&
      keys_[number].updates.size() == kMostAppends) {
    number = 0;
  }
  checkers::UpdatedKey& key = keys_[number];
  const size_t update = key.updates.size();
  key.updates.push_back({.piece = absl::StrFormat("<%06d>", update),
                         .invoked = workload_->Stamp()});
  if (long_answers_ && key.kind == UpdateKind::kSwap) {
    key.updates.back().piece.resize(kLongValueBytes, '.');
  }
  client::Operation operation;
  operation.key = key.key;
  operation.value = key.updates.back().piece;
  operation.timeout_ns =
      static_cast<int64_t>((200 + random_.Below(2000)) * kMillisecond);
  std::string edits;
  switch (key.kind) {
    case UpdateKind::kToggle:
      key.updates.back().removes = random_.Chance(0.5);
      [[fallthrough]];
    case UpdateKind::kEditField:
      operation.type = OperationType::kEdit;
      operation.value = edits = EditsOf(key.kind, key.updates.back());
      break;
    case UpdateKind::kIncrement:
      operation.type = OperationType::kIncrement;
      operation.increment = 1;
      break;
    case UpdateKind::kAppend:
      operation.type = OperationType::kAppend;
      break;
    case UpdateKind::kSwap:
      operation.type = OperationType::kPut;
      operation.returns_old = true;
      break;
  }
  std::shared_ptr<ClientNode>& client = clients_[random_.Below(kClients)];
  if (client == nullptr) client = cluster_->AddClient();
  if (key.kind == UpdateKind::kEditField) Disturb(number, *client);
  ++in_flight_;
  client->Submit(operation, [this, number, update, alive = alive_](
                                const client::OperationResult& result) {
    if (*alive) Finish(number, update, result);
  });
}

void Updater::Disturb(size_t key, ClientNode& client) {
  const bool loses = random_.Chance(0.05);
  ++in_flight_;
  client.Submit(
      {.type = loses ? OperationType::kCompareAndPut : OperationType::kSelect,
       .key = keys_[key].key,
       .value = kCountedName,
       .expected_version = loses ? 1u : 0u,  // no record has version 1
       .timeout_ns = kReadTimeoutNs},
      [this, key, invoked = workload_->Stamp(),
       alive = alive_](const client::OperationResult& result) {
        if (!*alive) return;
        --in_flight_;
        const bool is_absent = absl::IsNotFound(result.status);
        if (!is_absent && (!result.status.ok() || result.value.empty())) return;
        keys_[key].reads.push_back(
            {.number = is_absent ? 0 : SelectedNumber(result.value),
             .invoked = invoked,
             .answered = workload_->Stamp()});
      });
}

void Updater::Finish(size_t key, size_t number,
                     const client::OperationResult& result) {
  --in_flight_;
  checkers::Update& update = keys_[key].updates[number];
  const bool is_edit = keys_[key].kind == UpdateKind::kEditField ||
                       keys_[key].kind == UpdateKind::kToggle;
  switch (result.status.code()) {
    case absl::StatusCode::kOk:
      update.answer = Answer::kOk;
      update.answered = workload_->Stamp();
      ++answered_;
      if (keys_[key].kind == UpdateKind::kSwap) {
        if (!result.value.empty()) update.old_value = result.value.substr(1);
      } else if (is_edit) {
        update.number = LastEditNumber(result.value);
        edits_ = edits_.value_or(0) + 1;
      } else {
        update.number = ParseInteger(result.value).value_or(-1);
      }
      if (keys_[key].kind == UpdateKind::kAppend) {
        update.number /= checkers::kPieceBytes;
      }
      break;
    default:
      const WriteOutcome outcome = WriteOutcomeOf(result.status);
      update.lost_answer = outcome == WriteOutcome::kApplied;
      if (outcome == WriteOutcome::kNotApplied)
        update.answer = Answer::kRefused;
  }
  cluster_->world().Note(key << 32 | number, result.version);
  if (cluster_->world().tracing()) {
    cluster_->world().Print(absl::StrCat(
        "  update ", keys_[key].key, " ", update.piece, ": ", update.number,
        " version ", result.version, " ", result.status.message()));
  }
  After(kMostBetweenUpdatesNs, &Updater::Update);
}

void Updater::StartFinalReads() {
  reads_left_ = keys_.size();
  for (size_t key = 0; key < keys_.size(); ++key) Read(key);
}

void Updater::Read(size_t key) {
  if (clients_[0] == nullptr) clients_[0] = cluster_->AddClient();
  client::Operation operation;
  operation.key = keys_[key].key;
  operation.timeout_ns = kReadTimeoutNs;
  clients_[0]->Submit(operation, [this, key, alive = alive_](
                                     const client::OperationResult& result) {
    if (!*alive) return;
    if (result.status.ok()) keys_[key].final_value = result.value;
    if (result.status.ok() && keys_[key].kind == UpdateKind::kEditField) {
      primary::Selector selector;
      keys_[key].final_value = std::to_string(SelectedNumber(
          selector.Select(kCountedName, result.value, kKiB).value_or("")));
    }
    // Data loss: an operator gave the value up.
    if (result.status.ok() || absl::IsNotFound(result.status) ||
        absl::IsDataLoss(result.status)) {
      --*reads_left_;
      return;
    }
    refusal_ = std::string(result.status.message());
    cluster_->world().After(kReadAgainNs, [this, key, again = alive_] {
      if (*again) Read(key);
    });
  });
}

}  // namespace whale::sim
