#include "sim/bank.h"

#include <algorithm>
#include <optional>
#include <ranges>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/base/log_part.h"
#include "common/hash.h"
#include "common/integer_text.h"
#include "common/placement.h"
#include "common/version.h"
#include "logstore/record.h"
#include "proto/elements.h"
#include "proto/snapshot.h"
#include "whale/write_outcome.h"

namespace whale::sim {
namespace {

constexpr size_t kBankAccounts = 5;
constexpr size_t kTellers = 3;  // and one that counts
constexpr int64_t kMaxBankPauseNs = 25 * kMillisecond;
constexpr uint64_t kMinFollowedBytes = 8 << 10;

std::string AccountKey(size_t account) {
  return absl::StrCat("{bank}account", account);
}
std::string TellerKey(size_t teller) {
  return absl::StrCat("{bank}teller", teller);
}
ShardId BankShard(uint32_t shards, uint32_t first_shards) {
  const std::string key = AccountKey(0);
  return KeyPlacement{shards, true, first_shards}.ShardOf(key, HashKey(key));
}

// A value is a number, a space and filling.
int64_t NumberInValue(std::string_view value) {
  return ParseInteger(value.substr(0, value.find(' '))).value_or(0);
}

}  // namespace

void Bank::Start() {
  for (size_t i = 0; i <= kTellers; ++i) {
    clients_.push_back(cluster_->AddClient());
  }
  transfers_.tellers.resize(kTellers + 1);
  followed_.resize(kBankAccounts);
  followed_lsn_ = cluster_->setup().segment_bytes;  // logs begin at segment 1
  followed_among_ = cluster_->setup().shards;
  working_ = kTellers + 1;
  for (size_t teller = 0; teller < kTellers; ++teller) Transfer(teller);
  Audit(/*is_final=*/false);
  Follow(kMinFollowedBytes);
  CountInOrder();
  LookAtValues();
}

uint64_t Bank::acknowledged() const {
  uint64_t sum = 0;
  for (const auto& teller : transfers_.tellers | std::views::take(kTellers))
    sum += teller.acknowledged;
  return sum;
}

void Bank::Later(std::function<void()> action) {
  cluster_->world().After(static_cast<int64_t>(random_.Below(kMaxBankPauseNs)),
                          [action = std::move(action), alive = alive_] {
                            if (*alive) action();
                          });
}

void Bank::Read(ClientNode* client, const std::shared_ptr<Reading>& reading,
                const ReadDone& done) {
  const size_t index = reading->numbers.size();
  if (index == reading->keys.size()) {
    done(reading.get());
    return;
  }
  const client::Operation get{.key = reading->keys[index],
                              .any_replica = random_.Chance(0.5),
                              .timeout_ns = kSecond};
  client->Submit(get, [this, client, reading, done, index,
                       alive = alive_](const client::OperationResult& got) {
    if (!*alive) return;
    if (got.status.ok()) {
      reading->batch.IfVersion(reading->keys[index], got.version);
    } else if (absl::IsNotFound(got.status)) {
      reading->batch.IfAbsentSince(reading->keys[index], got.watermark);
    } else {
      done(nullptr);
      return;
    }
    reading->numbers.push_back(NumberInValue(got.value));
    Read(client, reading, done);
  });
}

void Bank::Send(ClientNode* client, const client::BatchRequest& batch,
                std::function<void(const absl::Status&)> done) {
  const auto timeout_ms = static_cast<int64_t>(200 + random_.Below(2000));
  client->core()->SubmitBatch(
      batch, /*full_durability=*/random_.Chance(0.1), timeout_ms * kMillisecond,
      [this, done = std::move(done),
       alive = alive_](const client::OperationResult& result) {
        if (!*alive) return;
        cluster_->world().Note(static_cast<uint64_t>(result.status.code()),
                               result.version);
        done(result.status);
      });
  client->Wake();
}

// Some batches are too long for a message.
void Bank::Write(const std::string& key, int64_t number,
                 client::BatchRequest* batch) {
  std::string value = absl::StrCat(number, " ");
  value.append(random_.Below(random_.Chance(0.2) ? 600 : 20), '.');
  batch->Write({.type = number == 0 ? client::OperationType::kDelete
                                    : client::OperationType::kPut,
                .key = key,
                .value = value,
                .typed = random_.Chance(0.3)});
}

void Bank::Transfer(size_t teller) {
  if (stopped_) {
    --working_;
    return;
  }
  const size_t from = random_.Below(kBankAccounts);
  const size_t to =
      (from + 1 + random_.Below(kBankAccounts - 1)) % kBankAccounts;
  const auto reading = std::make_shared<Reading>();
  reading->keys = {TellerKey(teller), AccountKey(from), AccountKey(to)};
  ClientNode* client = clients_[teller].get();
  const auto again = [this, teller] { Transfer(teller); };
  Read(client, reading, [this, teller, client, again](Reading* read) {
    if (read == nullptr) {
      Later(again);
      return;
    }
    const int64_t balance = read->numbers[1];
    const int64_t amount = random_.Chance(0.5) && balance != 0 ? balance : 1;
    Write(read->keys[0], read->numbers[0] + 1, &read->batch);
    Write(read->keys[1], balance - amount, &read->batch);
    Write(read->keys[2], read->numbers[2] + amount, &read->batch);
    Send(client, read->batch, [this, teller, again](const absl::Status& sent) {
      if (sent.ok()) ++transfers_.tellers[teller].acknowledged;
      if (WriteOutcomeOf(sent) == WriteOutcome::kUnknown) {
        ++transfers_.tellers[teller].unknown;
      }
      Later(again);
    });
  });
}

void Bank::Audit(bool is_final) {
  if (stopped_ && !is_final) return;
  const auto reading = std::make_shared<Reading>();
  for (size_t i = 0; i < kBankAccounts; ++i)
    reading->keys.push_back(AccountKey(i));
  for (size_t i = 0; is_final && i <= kTellers; ++i) {
    reading->keys.push_back(TellerKey(i));
  }
  const auto again = [this, is_final] { Audit(is_final); };
  const auto take = [this, reading, is_final, again](const absl::Status& sent) {
    const std::vector<int64_t>& numbers = reading->numbers;
    if (sent.ok()) {
      transfers_.snapshots.push_back(
          {.accounts = {numbers.begin(), numbers.begin() + kBankAccounts}});
    }
    if (!sent.ok() || !is_final) {
      Later(again);
      return;
    }
    for (size_t i = 0; i <= kTellers; ++i) {
      transfers_.tellers[i].final_count = numbers[kBankAccounts + i];
    }
    is_audited_ = true;
  };
  Read(clients_.back().get(), reading, [this, again, take](Reading* read) {
    if (read == nullptr) {
      Later(again);
    } else {
      Send(clients_.back().get(), read->batch, take);
    }
  });
}

bool Bank::HasVersion22() const {
  return clients_.back()->core()->map().cluster_version() >= kVersion22;
}

void Bank::CountInOrder() {
  if (stopped_) {
    --working_;
    return;
  }
  const auto again = [this] { CountInOrder(); };
  if (!HasVersion22()) return Later(again);
  client::BatchRequest sequence(/*is_sequence=*/true);
  sequence.Increment(TellerKey(kTellers), 2);
  sequence.Write({.type = client::OperationType::kPut,
                  .key = "{bank}note",
                  .value = std::string(random_.Below(1500), '.')});
  sequence.Increment(TellerKey(kTellers), -1);
  clients_.back()->core()->SubmitBatch(
      sequence, /*full_durability=*/false, kSecond,
      [this, again, alive = alive_](const client::OperationResult& result) {
        if (!*alive) return;
        checkers::Transfers::Teller& teller = transfers_.tellers[kTellers];
        if (result.status.ok()) {
          checkers::Transfers::Sums got{.before = teller};
          std::string_view reply = result.value;
          uint64_t number = 0;
          wire::TakeVarint(&reply, &number);
          while (wire::TakeVarint(&reply, &number))
            got.sums.push_back(wire::SumOfZigzag(number));
          transfers_.sums.push_back(std::move(got));
          ++teller.acknowledged;
        } else if (WriteOutcomeOf(result.status) != WriteOutcome::kNotApplied) {
          ++teller.unknown;
        }
        Later(again);
      });
  clients_.back()->Wake();
}

void Bank::TakeSnapshot(const client::SnapshotRequest& request,
                        std::function<void(std::string_view bytes)> done,
                        std::function<void()> again) {
  ClientNode* const client = clients_.back().get();
  client::ReadSnapshot(
      [client, alive = alive_](const client::SnapshotRequest& page,
                               client::Done&& on_page) {
        if (!*alive) return;
        client->core()->SubmitSnapshot(page, kSecond, std::move(on_page));
        client->Wake();
      },
      request,
      [this, done = std::move(done), again = std::move(again), alive = alive_,
       bytes = std::string()](
          const absl::StatusOr<client::SnapshotPart>& part) mutable {
        if (!*alive) return false;
        if (part.ok()) {
          bytes.append(part->bytes);
          if (part->rest_bytes > 0) return true;
          done(bytes);
        }
        Later(again);
        return false;
      });
}

// It often names the accounts so many times that the request and the reply are
// too long for a message. Each balance comes from another of these rounds.
void Bank::LookAtValues() {
  if (stopped_) return;
  if (!HasVersion22()) return Later([this] { LookAtValues(); });
  const size_t rounds = random_.Chance(0.3) ? 1 + random_.Below(100) : 1;
  std::string names;
  for (size_t i = 0; i < rounds * kBankAccounts; ++i)
    wire::AppendName(AccountKey(i % kBankAccounts), /*wants_head=*/false,
                     &names);
  TakeSnapshot(
      {.names = names},
      [this, rounds](std::string_view bytes) {
        std::vector<int64_t> accounts(kBankAccounts);
        for (size_t i = 0; i < rounds * kBankAccounts; ++i) {
          std::optional<client::ValueView> found;
          if (!client::TakeSnapshotEntry(&bytes, &found)) {
            accounts = {1};  // no checker accepts it
            break;
          }
          const size_t account = i % kBankAccounts;
          if (found && i / kBankAccounts == account * rounds / kBankAccounts)
            accounts[account] = NumberInValue(found->value);
        }
        transfers_.snapshots.push_back({.accounts = std::move(accounts)});
      },
      [this] { LookAtNames(); });
}

void Bank::LookAtNames() {
  if (stopped_) return;
  const client::Core& core = *clients_.back()->core();
  const std::string key = AccountKey(0);
  const int64_t min_tellers = std::ranges::count_if(
      transfers_.tellers,
      [](const auto& teller) { return teller.acknowledged > 0; });
  TakeSnapshot(
      {.names = "{bank}",
       .flags = wire::kOfPrefix,
       .shard = core.placement().ShardOf(key, HashKey(key)).value(),
       .shards = core.placement().shards},
      [this, min_tellers](std::string_view bytes) {
        checkers::Transfers::Names names{.min_tellers = min_tellers};
        for (wire::Name name; !(name = wire::TakeName(&bytes)).key.empty();) {
          names.accounts += name.key.starts_with("{bank}account") ? 1 : 0;
          names.tellers += name.key.starts_with("{bank}teller") ? 1 : 0;
        }
        transfers_.names.push_back(names);
      },
      [this] { LookAtValues(); });
}

// Ends when the log was cleaned past it.
void Bank::Follow(uint64_t max_bytes) {
  if (stopped_) return;
  const ShardId shard = BankShard(followed_among_, cluster_->setup().shards);
  const auto apply = [this](const logstore::RecordHeader& record) {
    for (size_t i = 0; i < kBankAccounts; ++i) {
      if (logstore::KeyOf(record) != AccountKey(i)) continue;
      followed_[i] = NumberInValue(logstore::ValueOf(record));
    }
  };
  clients_.back()->core()->ReadLog(
      shard.value(), followed_lsn_, max_bytes, kSecond,
      [this, apply, shard,
       alive = alive_](const client::OperationResult& result) {
        if (!*alive || absl::IsNotFound(result.status)) return;
        client::LogPart part(followed_lsn_, result.version + 1);
        if (result.status.ok()) {
          const proto::Handover* handover = client::NextHandover(
              clients_.back()->core()->map(), shard.value(), followed_lsn_);
          if (handover != nullptr && handover->child_lsn() == 0) return;
          part.EndAt(handover);
          if (!part.Read(result.value, apply).ok()) return;
          followed_lsn_ = part.next();
          if (handover != nullptr && part.has_reached_handover()) {
            followed_among_ = handover->child() + 1;
            if (BankShard(followed_among_, cluster_->setup().shards) != shard) {
              followed_lsn_ = handover->child_lsn();
            }
          }
          transfers_.snapshots.push_back(
              {.from_changes = true, .accounts = followed_});
        }
        Later([this, bytes = std::max(kMinFollowedBytes, part.needed_bytes())] {
          Follow(bytes);
        });
      },
      /*wait_ms=*/random_.Below(300));
  clients_.back()->Wake();
}

}  // namespace whale::sim
