#include "client/get_bundler.h"

#include <algorithm>
#include <cstring>

namespace whale::client {
namespace {

constexpr size_t kMaxBundledKeyBytes = 510;
constexpr int64_t kBundlePauseNs = 1'000'000'000;
constexpr size_t kFirstPacketBytes = 16 * 1024;
// Fewer cost less each by itself.
constexpr uint32_t kMinBundleKeys = 2;

template <typename Part>
bool TakePart(std::string_view* body, Part* part) {
  if (body->size() < sizeof(Part)) return false;
  std::memcpy(part, body->data(), sizeof(Part));
  body->remove_prefix(sizeof(Part));
  return true;
}

template <typename Object>
Object* TakeSpare(std::deque<Object>& all, std::vector<Object*>& free) {
  if (free.empty()) return &all.emplace_back();
  Object* const object = free.back();
  free.pop_back();
  return object;
}

}  // namespace

void GetBundler::Get(std::string_view key, ReadSink* sink, uint32_t index) {
  if (paused_until_ns_ != 0 && core_->NowNs() >= paused_until_ns_) {
    paused_until_ns_ = 0;
  }
  if (max_keys_ < kMinBundleKeys || paused_until_ns_ != 0 || key.empty() ||
      key.size() > kMaxBundledKeyBytes) {
    return SendAlone(key, {sink, index}, timeout_ns_, false);
  }
  const uint32_t shard = core_->ShardOf(key);
  if (shard >= open_.size()) open_.resize(shard + 1);
  Bundle*& bundle = open_[shard];
  if (bundle == nullptr) {
    bundle = TakeSpare(bundles_, free_);
    bundle->count = bundle->key_bytes = 0;
    bundle->deadline_ns = core_->NowNs() + std::min(timeout_ns_, INT64_MAX / 2);
    opened_.push_back(shard);
  }
  const auto length = static_cast<uint16_t>(key.size());
  char* const out = bundle->keys.data() + bundle->key_bytes;
  std::memcpy(out, &length, sizeof(length));
  std::copy(key.begin(), key.end(), out + sizeof(length));
  bundle->key_bytes += sizeof(length) + length;
  bundle->targets[bundle->count++] = {sink, index};
  if (bundle->count >= max_keys_ ||
      bundle->key_bytes + sizeof(length) + kMaxBundledKeyBytes > kMaxKeyBytes) {
    Send(shard);
  }
  // A caller that takes results in order can work on the first packet while the
  // server makes the others, if that has the first gets of all shards.
  const size_t before = expected_bytes_;
  expected_bytes_ += mean_bytes_ + 32;
  if (wrap_ && before < kFirstPacketBytes &&
      expected_bytes_ >= kFirstPacketBytes) {
    SendOpened();
  }
}

void GetBundler::SendOpened() {
  for (const uint32_t shard : opened_) {
    if (open_[shard] != nullptr) Send(shard);
  }
  opened_.clear();
}

void GetBundler::Send(uint32_t shard) {
  Bundle* const bundle = std::exchange(open_[shard], nullptr);
  std::string_view keys(bundle->keys.data(), bundle->key_bytes);
  const int64_t left_ns = bundle->deadline_ns - core_->NowNs();
  if (bundle->count == 1) {
    SendAlone(wire::TakeBundledKey(&keys), bundle->targets[0], left_ns, false);
    return free_.push_back(bundle);
  }
  Core::Done done = [this, bundle](OperationResult&& result) {
    OnReply(bundle, result);
    free_.push_back(bundle);
  };
  core_->SubmitBundle(shard, keys, bundle->count, left_ns,
                      wrap_ ? wrap_(std::move(done)) : std::move(done));
}

void GetBundler::SendAlone(std::string_view key, Target target,
                           int64_t timeout_ns, bool is_late) {
  Target* const kept = TakeSpare(targets_, free_targets_);
  *kept = target;
  Core::Done done = [this, kept](OperationResult&& result) {
    const Target to = *kept;
    free_targets_.push_back(kept);
    OnSizes(result.value.size(), 1);
    if (!result.status.ok()) return to.sink->OnNoValue(to.index, result.status);
    to.sink->OnValue(to.index,
                     {result.value, result.version, result.lifetime_ms,
                      result.expires_ms, result.typed, &result.value});
  };
  if (is_late) core_->AvoidHomeFor(key);
  core_->Submit({.key = key, .timeout_ns = timeout_ns},
                wrap_ ? wrap_(std::move(done)) : std::move(done));
}

void GetBundler::OnReply(Bundle* bundle, const OperationResult& result) {
  static const absl::Status* const kAbsent =
      new absl::Status(absl::StatusCode::kNotFound, "the key is not there");
  const auto targets = std::span(bundle->targets).first(bundle->count);
  if (!result.status.ok()) {
    for (const Target& to : targets)
      to.sink->OnNoValue(to.index, result.status);
    return;
  }
  std::string_view keys(bundle->keys.data(), bundle->key_bytes);
  std::string_view body = result.value;
  if (body.empty()) paused_until_ns_ = core_->NowNs() + kBundlePauseNs;
  size_t bytes = 0;
  size_t values = 0;
  for (const Target& to : targets) {
    const std::string_view key = wire::TakeBundledKey(&keys);
    wire::BundleEntry entry{};
    wire::BundleTtl ttl{};
    const bool has_entry = TakePart(&body, &entry);
    if (entry.kind == wire::BundleEntry::kAbsent) {
      to.sink->OnNoValue(to.index, *kAbsent);
    } else if (entry.kind == wire::BundleEntry::kFound &&
               (entry.has_ttl == 0 || TakePart(&body, &ttl)) &&
               entry.value_bytes <= body.size()) {
      to.sink->OnValue(to.index,
                       {body.substr(0, entry.value_bytes), entry.version,
                        ttl.lifetime_ms, ttl.expires_ms, entry.is_typed != 0});
      body.remove_prefix(entry.value_bytes);
    } else {
      if (entry.kind != wire::BundleEntry::kAskAlone) body = {};
      SendAlone(key, to, bundle->deadline_ns - core_->NowNs(),
                has_entry && entry.value_bytes == 0);
      continue;
    }
    bytes += entry.value_bytes;
    ++values;
  }
  OnSizes(bytes, values);
}

// A rare long value must not end the bundles of all others.
void GetBundler::OnSizes(size_t bytes, size_t values) {
  constexpr size_t kMemory = 16;
  bytes = std::min(bytes, values * reply_bytes_);
  mean_bytes_ = static_cast<uint32_t>(kMemory * mean_bytes_ + bytes) /
                static_cast<uint32_t>(kMemory + values);
  max_keys_ = std::min<uint32_t>(
      wire::kMaxBundleKeys,
      static_cast<uint32_t>(reply_bytes_) / (mean_bytes_ + 32));
}

}  // namespace whale::client
