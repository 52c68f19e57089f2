#include "sim/clocks/ttl_probe.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "client/base/batch_request.h"

namespace whale::sim::clocks {
namespace {

constexpr int64_t kPutTimeoutNs = 60 * kSecond;
constexpr int64_t kReadPauseNs = 50 * kMillisecond;

}  // namespace

void TtlProbe::Put(int64_t ttl_ns, Form form) {
  const int64_t ttl_ms = ttl_ns / kMillisecond;
  keys_.push_back({.name = absl::StrCat("ttl", keys_.size()),
                   .ttl_ns = ttl_ms * kMillisecond,
                   .put = {world_->now_ns()}});
  TtlKey* const key = &keys_.back();
  world_->Trace(absl::StrCat("put ", key->name, " for ", ttl_ms, " ms"));
  const std::string value(form == Form::kLarge ? 5000 : 1, 'v');
  const client::Operation put{.type = client::OperationType::kPut,
                              .key = key->name,
                              .value = value,
                              .lifetime_ms = ttl_ms,
                              .timeout_ns = kPutTimeoutNs};
  const auto done = [this, key](const client::OperationResult& result) {
    --writing_;
    key->put.end_ns = world_->now_ns();
    if (result.status.ok()) return ReadLater(key);
    ++failed_;
  };
  ++writing_;
  if (form != Form::kBatch) return client_->Submit(put, done);
  client::BatchRequest batch;
  batch.Write(put);
  client_->core()->SubmitBatch(batch, false, kPutTimeoutNs, done);
  client_->Wake();
}

void TtlProbe::Revisit() {
  if (last_expired_ != nullptr) Read(last_expired_);
}

// Reads come ever closer to the earliest end that is allowed.
void TtlProbe::ReadLater(TtlKey* key) {
  const int64_t left_ns =
      key->put.begin_ns + TtlChecker::MinLifeNs(key->ttl_ns) - world_->now_ns();
  world_->After(
      left_ns > 0 ? std::max(left_ns / 2, 5 * kMillisecond) : kReadPauseNs,
      [this, key] { Read(key); });
}

void TtlProbe::Read(TtlKey* key) {
  const bool at_primary = world_->random().Chance(0.5);
  const int64_t asked_ns = world_->now_ns();
  const bool was_alive = key->absent_at_ns == INT64_MAX;
  client_->Submit({.key = key->name, .any_replica = !at_primary},
                  [=, this](const client::OperationResult& result) {
                    const bool is_absent = absl::IsNotFound(result.status);
                    if (is_absent || result.status.ok()) {
                      checker_->OnGet({asked_ns, world_->now_ns()}, !is_absent,
                                      at_primary, key);
                    }
                    if (!was_alive) return;
                    if (!is_absent) return ReadLater(key);
                    ++expired_;
                    last_expired_ = key;
                  });
}

}  // namespace whale::sim::clocks
