// Serves bundles of gets (proto/get_bundle.h), at a primary or a backup.
#include <algorithm>
#include <array>
#include <cstring>
#include <string>

#include "common/cluster_clock.h"
#include "common/hash.h"
#include "common/prefetch.h"
#include "node/shard/replica.h"
#include "proto/get_bundle.h"
#include "proto/long_messages.h"

namespace whale::node {
namespace {

struct BundledGet {
  const char* key;
  size_t key_bytes;
  uint64_t hash;
  wire::BundleEntry::Kind kind;
  const logstore::RecordHeader* record;
};

// As PrimaryReads::Answer and BackupReads::Look, without all that would wait.
wire::BundleEntry::Kind LookUp(const ShardParts& parts, bool is_backup,
                               BundledGet* get) {
  using Entry = wire::BundleEntry;
  const replica::ReplicaState& state = *parts.state;
  const std::string_view key(get->key, get->key_bytes);
  if (!state.keys.Serves(key, get->hash)) return Entry::kAskAlone;
  if (is_backup) {
    const replica::Visible visible =
        FindVisible(state, get->hash, key, state.committed, false);
    if (visible.kind == replica::Visible::Kind::kAbsent) return Entry::kAbsent;
    if (visible.kind != replica::Visible::Kind::kHere) return Entry::kAskAlone;
    get->record = visible.record;
  } else {
    get->record = state.index.Find(get->hash, key);
    if (replica::FindHiding(state, get->hash, key, get->record) != nullptr) {
      return Entry::kAskAlone;
    }
  }
  if (get->record == nullptr || logstore::IsTombstone(*get->record)) {
    return Entry::kAbsent;
  }
  const uint64_t expiry = logstore::ExpiryOf(*get->record);
  return expiry == 0 ||
                 expiry > std::max(parts.NowMs(), state.time.ordered_ms())
             ? Entry::kFound
             : Entry::kAskAlone;
}

// Returns the end of the entry. REQUIRES: there is room for a BundleEntry.
char* WriteEntry(const ShardParts& parts, const BundledGet& get, char* out,
                 const char* end) {
  wire::BundleEntry entry{.kind = get.kind};
  char* next = out + sizeof(entry);
  if (get.kind == wire::BundleEntry::kFound) {
    const std::string_view value = logstore::ValueOf(*get.record);
    entry.value_bytes = static_cast<uint32_t>(value.size());
    if (std::cmp_less(end - next, sizeof(wire::BundleTtl) + value.size())) {
      entry.kind = wire::BundleEntry::kAskAlone;
    } else {
      entry.version = logstore::VersionOf(*get.record);
      entry.is_typed = logstore::IsTyped(*get.record);
      if (const uint64_t expiry = logstore::ExpiryOf(*get.record)) {
        const uint64_t now_ms = parts.NowMs();
        const wire::BundleTtl ttl{expiry > now_ms ? expiry - now_ms : 1,
                                  kClusterTimeBeginsMs + expiry};
        entry.has_ttl = 1;
        std::memcpy(next, &ttl, sizeof(ttl));
        next += sizeof(ttl);
      }
      next += value.copy(next, value.size());
      parts.runtime->counters.bytes_read += value.size();
    }
  }
  std::memcpy(out, &entry, sizeof(entry));
  return next;
}

}  // namespace

void Replica::ServeBundle(const Get& bundle, bool has_passed) {
  BackupRole* const backup = RoleWorks() ? this->backup() : nullptr;
  if (backup != nullptr ? !backup->TakesBundle() : primary() == nullptr) {
    return answers_.Refuse(bundle.connection, wire::RequestType::kGet,
                           bundle.tag, wire::Result::kNotServing);
  }
  if (!has_passed && !parts_.gate->IsOpen()) {
    return parts_.gate->Await(
        {bundle.connection, wire::RequestType::kGet, bundle.tag},
        [this, again = Get(bundle), keys = std::string(bundle.key)]() mutable {
          again.key = keys;
          ServeBundle(again, /*has_passed=*/true);
        });
  }
  std::array<BundledGet, wire::kMaxBundleKeys> all;
  size_t count = 0;
  for (std::string_view rest = bundle.key; count < all.size(); ++count) {
    const std::string_view key = wire::TakeBundledKey(&rest);
    if (key.empty()) break;
    all[count] = {key.data(), key.size(), HashKey(key)};
    Prefetch(all[count].hash);
  }
  const std::span<BundledGet> gets(all.data(), count);
  for (const BundledGet& get : gets) PrefetchRecord(get.hash);
  for (BundledGet& get : gets) {
    get.kind = LookUp(parts_, backup != nullptr, &get);
    if (get.kind != wire::BundleEntry::kFound) continue;
    const std::string_view value = logstore::ValueOf(*get.record);
    PrefetchForRead(value.data(), value.size());
  }
  std::array<char, wire::kMaxLongValueBytes> body;
  char* out = body.data();
  const char* const end = out + answers_.RoomOfNext(bundle.connection);
  for (const BundledGet& get : gets) {
    if (std::cmp_less(end - out, sizeof(wire::BundleEntry))) break;
    out = WriteEntry(parts_, get, out, end);
  }
  runtime_->counters.gets += count;
  reads_ += count;
  answers_.Bundled(bundle.connection, bundle.tag, {body.data(), out},
                   state_.committed);
}

}  // namespace whale::node
