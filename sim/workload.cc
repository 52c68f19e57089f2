#include "sim/workload.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/hash.h"
#include "proto/get_bundle.h"
#include "whale/write_outcome.h"

namespace whale::sim {

using checkers::Answer;
using client::Operation;
using client::OperationResult;
using client::OperationType;

std::string MakeValue(std::string_view name, size_t length_bytes) {
  std::string value(name);
  value.push_back('|');
  Prng bytes(HashKey(name));
  while (value.size() < length_bytes) {
    const uint64_t word = bytes.Next();
    value.append(reinterpret_cast<const char*>(&word),
                 std::min(sizeof(word), length_bytes - value.size()));
  }
  return value;
}

std::string NameOfValue(std::string_view value) {
  const size_t end = value.find('|');
  if (end != std::string_view::npos) {
    const std::string_view name = value.substr(0, end);
    if (MakeValue(name, value.size()) == value) return std::string(name);
  }
  return absl::StrCat("damaged value of ", value.size(), " bytes, hash ",
                      HashKey(value));
}

std::string NameOfKey(std::string_view key) {
  return std::string(key.substr(0, key.find('.')));
}

Workload::Workload(Cluster* cluster, const WorkloadOptions& options,
                   checkers::History* history)
    : cluster_(cluster),
      world_(&cluster->world()),
      options_(options),
      history_(history) {
  for (uint32_t i = 0; i < options_.keys; ++i) {
    std::string key = absl::StrCat("key", i);
    key.append(world_->random().Below(options_.max_key_bytes), '.');
    keys_.push_back(std::move(key));
  }
  clients_.resize(options_.clients);
}

Workload::~Workload() {
  for (Client& client : clients_) {
    if (client.alive != nullptr) *client.alive = false;
  }
}

void Workload::Start() {
  for (size_t i = 0; i < clients_.size(); ++i) RestartClient(i);
}

bool Workload::Quiet() const {
  return std::all_of(clients_.begin(), clients_.end(),
                     [](const Client& c) { return c.in_flight == 0; });
}

void Workload::RestartClient(size_t position) {
  Client& client = clients_[position];
  if (client.alive != nullptr) *client.alive = false;
  client.node.reset();
  client = Client();
  client.node = cluster_->AddClient();
  client.alive = std::make_shared<bool>(true);
  client.number = next_client_number_++;
  world_->Trace(absl::StrCat("client ", client.number, " starts"));
  for (uint32_t i = 0; i < options_.in_flight; ++i) Next(position);
}

size_t Workload::AddIdleClient(uint32_t host) {
  clients_.push_back({.node = cluster_->AddClient(SpokenVersions(), host),
                      .alive = std::make_shared<bool>(true),
                      .number = next_client_number_++});
  return clients_.size() - 1;
}

// After a while, one more operation.
void Workload::Next(size_t position) {
  const int64_t period_ns = 2 * options_.think_ns;
  const int64_t pause = options_.burst_ns == 0
                            ? world_->Between(0, period_ns)
                            : period_ns - world_->now_ns() % period_ns +
                                  world_->Between(0, options_.burst_ns);
  world_->After(pause, [this, position, alive = clients_[position].alive] {
    if (*alive && !stopped_) SubmitRandom(position);
  });
}

void Workload::SubmitRandom(size_t position) {
  Prng& random = world_->random();
  const size_t key_number = random.Below(keys_.size());
  const std::string& key = keys_[key_number];
  const bool is_kept = key_number >= keys_.size() - options_.kept_keys;
  const uint64_t seen_version = seen_versions_[NameOfKey(key)];
  Operation operation;
  operation.key = key;
  operation.timeout_ns =
      world_->Between(options_.min_timeout_ns, options_.max_timeout_ns);
  const bool may_write = position >= options_.readers &&
                         written_bytes_ < options_.max_written_bytes;
  const uint32_t writes_wanted = may_write ? options_.puts + options_.deletes +
                                                 options_.compares +
                                                 options_.delete_ifs
                                           : 0;
  uint64_t kind = random.Below(options_.gets + writes_wanted);
  auto is = [&kind](uint32_t share) {
    if (kind < share) return true;
    kind -= share;
    return false;
  };
  if (is(options_.gets)) {
    operation.type = OperationType::kGet;
    operation.timeout_ns =
        std::min(operation.timeout_ns, options_.max_get_timeout_ns);
    if (random.Chance(options_.weak)) {
      operation.read_level = random.Chance(0.5) ? client::ReadLevel::kSession
                                                : client::ReadLevel::kStale;
    }
    if (random.Chance(options_.any_replica)) {
      operation.any_replica = true;
    } else if (random.Chance(options_.pinned_replica)) {
      operation.replica =
          cluster_->server(random.Below(cluster_->server_count())).node();
    }
  } else if (is(options_.puts)) {
    operation.type = OperationType::kPut;
  } else if (is(options_.deletes)) {
    operation.type = OperationType::kDelete;
  } else if (is(options_.compares)) {
    operation.type = OperationType::kCompareAndPut;
    operation.expected_version = random.Chance(0.2) ? 0 : seen_version;
  } else {
    operation.type = OperationType::kDeleteIf;
    operation.expected_version = std::max<uint64_t>(seen_version, 1);
  }
  if (is_kept && (operation.type == OperationType::kDelete ||
                  operation.type == OperationType::kDeleteIf)) {
    operation.type = OperationType::kPut;
  }
  const bool writes = operation.type != OperationType::kGet;
  if (writes) written_bytes_ += 128 + key.size();
  operation.full_durability = writes && random.Chance(options_.full_durability);
  std::string name, value;
  if (operation.type == OperationType::kPut ||
      operation.type == OperationType::kCompareAndPut) {
    name = absl::StrCat("v", next_value_++);
    // Mostly small; all sizes are met.
    const uint64_t bound = options_.max_value_bytes >> random.Below(8);
    value = MakeValue(name, random.Below(bound + 1));
    operation.value = value;
    written_bytes_ += value.size();
    if (options_.lifetimes > 0 && !is_kept &&
        random.Chance(options_.lifetimes)) {
      operation.lifetime_ms = world_->Between(1, options_.max_lifetime_ms);
      if (options_.lifetimes < 1 && random.Chance(0.1)) {
        operation.lifetime_ms = 0;
        operation.keep_lifetime = true;
      }
    }
  }
  const bool has_further = !writes && options_.further_gets > 0 &&
                           random.Chance(options_.further_gets);
  const uint64_t count = has_further ? 2 + random.Below(5) : 1;
  const bool wants_heads =
      !writes && options_.heads > 0 && random.Chance(options_.heads);
  const auto left = std::make_shared<uint64_t>(count);
  for (uint64_t i = 0; i < count; ++i) {
    if (i > 0) operation.key = keys_[random.Below(keys_.size())];
    Submit(
        position, operation, name, /*final_read=*/false,
        [this, position, left](size_t) {
          if (--*left == 0) Next(position);
        },
        wants_heads);
  }
}

int64_t Workload::Stamp() {
  last_stamp_ = std::max(last_stamp_ + 1, world_->now_ns());
  return last_stamp_;
}

void Workload::Submit(size_t position, const Operation& operation,
                      std::string_view value_name, bool final_read,
                      std::function<void(size_t number)> done,
                      bool wants_head) {
  static constexpr checkers::OperationType kTypes[] = {
      checkers::OperationType::kGet, checkers::OperationType::kPut,
      checkers::OperationType::kDelete, checkers::OperationType::kCompareAndPut,
      checkers::OperationType::kDeleteIf};
  Client& client = clients_[position];
  checkers::Operation record;
  record.type = kTypes[static_cast<int>(operation.type)];
  record.key = NameOfKey(operation.key);
  record.value = std::string(value_name);
  record.expected_version = operation.expected_version;
  record.weak = operation.read_level != client::ReadLevel::kLinearizable;
  record.expires = operation.lifetime_ms != 0 || operation.keep_lifetime ||
                   cluster_->setup().evicts;
  record.final_read = final_read;
  record.client = client.number;
  record.replica = operation.replica;
  record.invoked = Stamp();
  if (world_->tracing()) {
    world_->Print(absl::StrCat("  ask: ", checkers::ToString(record),
                               wants_head ? " (head)" : ""));
  }
  if (options_.heads > 0 && !value_name.empty()) {
    names_by_head_[{std::string(operation.value.substr(0, wire::kHeadBytes)),
                    operation.value.size()}] = value_name;
  }
  const size_t number = history_->Invoke(std::move(record));
  ++operations_;
  ++client.in_flight;
  auto finish = [this, position, number, alive = client.alive,
                 done = std::move(done)](const OperationResult& result) {
    if (!*alive) return;
    --clients_[position].in_flight;
    Finish(number, result);
    done(number);
  };
  if (wants_head) {
    client.node->core()->Head(operation.key,
                              {.timeout_ns = operation.timeout_ns,
                               .replica = operation.replica,
                               .read_level = operation.read_level,
                               .any_replica = operation.any_replica},
                              std::move(finish));
    client.node->Wake();
  } else if (operation.type == OperationType::kGet &&
             options_.further_gets > 0) {
    gets_.Start(client.node->core(), operation, std::move(finish));
    client.node->Wake();
  } else {
    client.node->Submit(operation, std::move(finish));
  }
}

std::string Workload::NameOfHead(const OperationResult& head) const {
  const size_t length = head.value.size() + head.omitted_bytes;
  const auto known = names_by_head_.find({head.value, length});
  if (known != names_by_head_.end()) return known->second;
  return absl::StrCat("damaged head of ", length, " bytes, hash ",
                      HashKey(head.value));
}

void Workload::Finish(size_t number, const OperationResult& result) {
  checkers::Operation& record = history_->at(number);
  const bool is_get = record.type == checkers::OperationType::kGet;
  const bool conditional =
      record.type == checkers::OperationType::kCompareAndPut ||
      record.type == checkers::OperationType::kDeleteIf;
  switch (result.status.code()) {
    case absl::StatusCode::kOk:
      record.answer = Answer::kOk;
      record.version = result.version;
      record.copies = result.copies;
      if (is_get) {
        record.value = result.omitted_bytes > 0 ? NameOfHead(result)
                                                : NameOfValue(result.value);
      }
      break;
    case absl::StatusCode::kNotFound:
      record.answer = Answer::kNotFound;
      break;
    case absl::StatusCode::kFailedPrecondition:
      record.answer = conditional ? Answer::kCompareFailed : Answer::kRefused;
      record.version = conditional ? result.version : 0;
      break;
    default:
      if (is_get) {
        record.answer =
            absl::IsDataLoss(result.status) ? Answer::kLost : Answer::kRefused;
      } else if (WriteOutcomeOf(result.status) == WriteOutcome::kNotApplied) {
        record.answer = Answer::kRefused;
      } else {
        record.answer = Answer::kUnknown;
      }
  }
  if (record.answer != Answer::kUnknown) record.answered = Stamp();
  if (record.answer == Answer::kOk || record.answer == Answer::kNotFound ||
      record.answer == Answer::kCompareFailed) {
    ++answered_;
  }
  if (record.version != 0) seen_versions_[record.key] = record.version;
  world_->Note(number, static_cast<uint64_t>(record.answer));
  world_->Note(record.version, record.value.size());
  if (world_->tracing()) {
    world_->Print(absl::StrCat("  answer: ", checkers::ToString(record), " ",
                               result.status.message()));
  }
}

}  // namespace whale::sim
