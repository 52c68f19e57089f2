// A store for tests: a map, whose requests run in order when the test says so.
#ifndef WHALE_VOLUME_CORE_MEMORY_STORE_H_
#define WHALE_VOLUME_CORE_MEMORY_STORE_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "volume/core/store.h"

namespace whale::volume {

// What several stores share.
struct MemoryCluster {
  std::map<std::string, Stored> keys;
  uint64_t last_version = 0;
  uint64_t last_bits = 0;
  uint64_t loss_mark = 0;
  size_t max_listed_keys = 100;
  bool is_full = false;     // only puts that add nothing succeed
  std::string refused_key;  // its shard is too full even for those
};

class MemoryStore final : public Store {
 public:
  explicit MemoryStore(MemoryCluster* cluster) : cluster_(cluster) {}

  void Get(std::string_view key, GetDone done) override {
    Add([this, key = std::string(key), done = std::move(done)]() mutable {
      const auto it = cluster_->keys.find(key);
      if (it == cluster_->keys.end()) return done(absl::NotFoundError(""));
      if (it->second.is_lost) return done(absl::DataLossError(""));
      done(it->second);
    });
  }
  void Put(std::string_view key, std::optional<uint64_t> expected_version,
           std::string_view value, PutDone done) override {
    Add([this, key = std::string(key), expected_version,
         value = std::string(value), done = std::move(done)]() mutable {
      done(Apply(key, expected_version, value));
    });
  }
  void List(std::string_view prefix, std::string_view cursor,
            ListDone done) override {
    Add([this, prefix = std::string(prefix), cursor = std::string(cursor),
         done = std::move(done)]() mutable { done(ListFrom(prefix, cursor)); });
  }
  void Pause(Done done) override { paused_.push_back(std::move(done)); }
  uint64_t FreshBits() override { return ++cluster_->last_bits; }
  uint64_t loss_mark() const override { return cluster_->loss_mark; }

  // Runs the oldest request. Returns false if there is none.
  bool Step() {
    if (queue_.empty()) return false;
    Done next = std::move(queue_.front());
    queue_.pop_front();
    next();
    return true;
  }
  // The oldest request runs after all that are now in flight.
  void HoldUpOldest() {
    queue_.push_back(std::move(queue_.front()));
    queue_.pop_front();
  }
  // Ends the pauses, and runs until only new pauses are left.
  void Run() {
    for (Done& done : std::exchange(paused_, {})) done();
    while (Step()) {
    }
  }
  uint64_t requests() const { return requests_; }
  uint64_t in_flight() const { return queue_.size(); }

 private:
  void Add(Done request) {
    ++requests_;
    queue_.push_back(std::move(request));
  }
  Listing ListFrom(const std::string& prefix, const std::string& cursor) const {
    Listing listing;
    auto it = cluster_->keys.lower_bound(cursor.empty() ? prefix : cursor);
    for (; it != cluster_->keys.end() && it->first.starts_with(prefix); ++it) {
      if (listing.keys.size() == cluster_->max_listed_keys) {
        listing.cursor = it->first;
        break;
      }
      listing.keys.push_back(
          {it->second.is_lost ? prefix : it->first, it->second.value.size()});
    }
    return listing;
  }
  absl::StatusOr<uint64_t> Apply(const std::string& key,
                                 std::optional<uint64_t> expected_version,
                                 const std::string& value) {
    const auto it = cluster_->keys.find(key);
    const Stored old = it == cluster_->keys.end() ? Stored() : it->second;
    if (expected_version && old.is_lost) return absl::DataLossError("");
    if (expected_version.value_or(old.version) != old.version) {
      return absl::FailedPreconditionError("");
    }
    if ((cluster_->is_full && value.size() > old.value.size()) ||
        key == cluster_->refused_key) {
      return absl::ResourceExhaustedError("full");
    }
    cluster_->keys[key] = {.value = value, .version = ++cluster_->last_version};
    return cluster_->last_version;
  }

  MemoryCluster* const cluster_;
  std::deque<Done> queue_;
  std::deque<Done> paused_;
  uint64_t requests_ = 0;
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CORE_MEMORY_STORE_H_
