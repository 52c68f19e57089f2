#include "replica/value_snapshot.h"

#include <algorithm>

#include "common/check.h"
#include "common/cluster_clock.h"
#include "common/prefetch.h"

namespace whale::replica {

ValueSnapshot::ValueSnapshot(ShardData* state, size_t expected_keys)
    : state_(state) {
  items_.reserve(expected_keys);
  state_->value_snapshots.push_back(this);
}

ValueSnapshot::~ValueSnapshot() { std::erase(state_->value_snapshots, this); }

void ValueSnapshot::Add(const logstore::RecordHeader* record, bool wants_head,
                        uint64_t now_ms) {
  using Entry = wire::BundleEntry;
  Item& item = items_.emplace_back();
  item.header.entry.kind = Entry::kAbsent;
  if (record != nullptr) {
    WHALE_DCHECK(Lsn(record->lsn) < state_->committed);
    const std::string_view value = logstore::ValueOf(*record);
    const uint64_t expiry = logstore::ExpiryOf(*record);
    item.value = wants_head ? value.substr(0, wire::kHeadBytes) : value;
    item.header = {
        {.version = logstore::VersionOf(*record),
         .value_bytes = static_cast<uint32_t>(value.size()),
         .kind = item.value.size() < value.size() ? Entry::kCut : Entry::kFound,
         .is_typed = logstore::IsTyped(*record),
         .has_ttl = expiry != 0},
        {.lifetime_ms = expiry > now_ms ? expiry - now_ms : 1,
         .expires_ms = kClusterTimeBeginsMs + expiry}};
    PrefetchForRead(value.data(), std::min<size_t>(item.value.size(), 128));
  }
  value_bytes_ += item.value.size();
  item.end = end_ += item.header_bytes() + item.value.size();
}

void ValueSnapshot::OnEmptied(std::span<const std::byte> slot) {
  const auto begin = reinterpret_cast<uintptr_t>(slot.data());
  for (Item& item : items_) {
    if (reinterpret_cast<uintptr_t>(item.value.data()) - begin < slot.size())
      item.value = copies_.emplace_front(item.value);
  }
}

std::optional<uint64_t> ValueSnapshot::Read(uint64_t offset, size_t max_bytes,
                                            std::string* page) {
  if (offset > end_) return std::nullopt;
  const uint64_t stop = std::min(offset + max_bytes, end_);
  page->reserve(page->size() + (stop - offset));
  // Appends what the page has of the bytes that end at `end`.
  const auto append = [&](std::string_view bytes, uint64_t end) {
    const uint64_t until = std::min(end, stop);
    if (offset >= until) return;
    page->append(bytes.data() + (bytes.size() - (end - offset)),
                 until - offset);
    offset = until;
  };
  for (auto item = std::ranges::upper_bound(items_, offset, {}, &Item::end);
       offset < stop; ++item) {
    append({reinterpret_cast<const char*>(&item->header), item->header_bytes()},
           item->end - item->value.size());
    append(item->value, item->end);
  }
  return end_ - stop;
}

}  // namespace whale::replica
