#include "gateway/draft/draft_keys.h"

#include <algorithm>
#include <functional>
#include <span>
#include <tuple>

#include "common/any_version.h"
#include "common/check.h"

namespace whale::gateway {
namespace {

// The keys of a plan are in order already.
template <typename Range, typename KeyOf>
void SortByKey(Range&& range, KeyOf key_of) {
  if (!std::ranges::is_sorted(range, std::less(), key_of))
    std::ranges::sort(range, std::less(), key_of);
}

// Returns nullopt if the key stays as it is. REQUIRES: the slot is changed.
std::optional<Mutation> MutationOf(const std::string& key,
                                   const DraftKeys::Slot& slot) {
  const Entry& entry = slot.entry();
  const bool was_absent =
      slot.use != KeyUse::kNothing && slot.read && !slot.read->exists();
  if (!entry.exists()) {
    if (was_absent && !slot.came_and_went()) return std::nullopt;
    return DeleteOf(key);
  }
  Mutation put{.key = key,
               .value = entry.value(),
               .options = {.typed = entry.is_typed()}};
  if (entry.has_new_lifetime()) {
    put.options = entry.expiry().In(put.options);
  } else {
    put.options.keep_lifetime = !was_absent;
  }
  return put;
}

}  // namespace

const Entry& DraftKeys::Slot::entry() const {
  static const Entry* const kAbsent = new Entry();
  if (written) return *written;
  if (read) return *read;
  return guess != nullptr && guess->read ? *guess->read : *kAbsent;
}

const DraftKeys::KeySlot* DraftKeys::Find(std::string_view key) const {
  const auto found = index_.find(absl::string_view(key.data(), key.size()));
  return found == index_.end() ? nullptr : found->second;
}

DraftKeys::KeySlot& DraftKeys::FindOrAdd(std::string_view key) {
  // It would otherwise grow five times for a short pipeline.
  if (index_.capacity() == 0) index_.reserve(16);
  const auto add = [&](const auto& construct) {
    KeySlot& added = slots_.emplace_back(std::piecewise_construct,
                                         std::tie(key), std::tuple());
    construct(added.first, &added);
  };
  const absl::string_view name(key.data(), key.size());
  return *index_.lazy_emplace(name, add)->second;
}

void DraftKeys::DropValues() {
  index_ = {};
  slots_.clear();
}

void DraftKeys::Want(const std::string& key, KeyUse use) {
  WantSlot(key, use, &FindOrAdd(key).second);
}

void DraftKeys::WantSlot(const std::string& key, KeyUse use, Slot* slot) {
  WHALE_DCHECK(use != KeyUse::kNothing);
  const bool has_head =
      slot->read ? slot->read->is_head()
                 : (slot->guess != nullptr && slot->entry().is_head());
  if (use == KeyUse::kValue && has_head) {
    wants_values_ |= slot->read.has_value();
    DropRead(slot);
    slot->written.reset();
    slot->guess = nullptr;
  }
  if (slot->read) return;
  if (slot->wanted_number == 0) {
    wanted_.push_back({key, wants_values_ ? KeyUse::kValue : use});
    slot->wanted_number = wanted_.size();
    return;
  }
  UsedKey& wanted = wanted_.at(slot->wanted_number - 1);
  WHALE_DCHECK(wanted.key == key);
  wanted.use = std::max(wanted.use, use);
}

void DraftKeys::DropRead(Slot* slot) {
  if (!slot->read) return;
  --reads_;
  read_bytes_ -= slot->read->value_bytes();
  slot->read.reset();
}

void DraftKeys::Add(const std::string& key, KeyState&& state) {
  Slot& slot = FindOrAdd(key).second;
  slot.absent_since = state.absent_since();
  slot.watermark = state.watermark;
  slot.read = std::move(state.entry);
  slot.wanted_number = 0;
  ++reads_;
  read_bytes_ += slot.read->value_bytes();
}

void DraftKeys::ReadAgain(const std::string& key) {
  Slot& slot = FindOrAdd(key).second;
  DropRead(&slot);
  slot = {};
  WantSlot(key, KeyUse::kValue, &slot);
}

DraftKeys::Changes DraftKeys::changes() const {
  Changes changes = Changes::kNone;
  for (const auto& [key, slot] : slots_) {
    if (!slot.is_changed()) continue;
    const Entry& entry = slot.entry();
    // Redlock renews by a SET of the value that it has read.
    const bool keeps_value = slot.use == KeyUse::kValue && slot.read &&
                             slot.read->exists() &&
                             entry.is_typed() == slot.read->is_typed() &&
                             entry.value() == slot.read->value();
    // A deleted key has no expiry.
    if (!keeps_value || !entry.has_new_lifetime() || entry.expiry().stays()) {
      return Changes::kOthers;
    }
    changes = Changes::kRenewals;
  }
  return changes;
}

size_t DraftKeys::DecodedBytes() const {
  size_t bytes = 0;
  for (const auto& [key, slot] : slots_) {
    if (slot.read) bytes += slot.read->decoded_bytes();
    if (slot.written) bytes += slot.written->decoded_bytes();
  }
  return bytes;
}

void DraftKeys::BeginRun() {
  std::erase_if(slots_, [this](const KeySlot& slot) {
    if (!slot.second.read) index_.erase(slot.first);
    return !slot.second.read;
  });
  for (auto& [key, slot] : slots_) {
    slot = {std::move(slot.read), slot.absent_since, slot.watermark};
  }
  used_ = 0;
  watched_.clear();
  watchers_.clear();
}

DraftKeys::KeySlot& DraftKeys::Use(std::string_view key, KeyUse use) {
  KeySlot& used = FindOrAdd(key);
  Slot& slot = used.second;
  const bool is_new = slot.use == KeyUse::kNothing && !slot.is_replaced;
  if (is_new) ++used_;
  if (use == KeyUse::kNothing) {
    slot.is_replaced = true;
    slot.written.emplace();
  } else if (!slot.is_replaced) {
    WantSlot(used.first, use, &slot);
    slot.use = std::max(slot.use, use);
  }
  return used;
}

bool DraftKeys::Expect(const Condition& watched, Step* step) {
  const Slot& slot = FindOrAdd(watched.key).second;
  if (slot.is_changed()) return false;
  if (slot.read) {
    // The read may be older than the WATCH, so the batch checks it in any case.
    const Entry& read = Use(watched.key, KeyUse::kHead).second.entry();
    if (read.version() != watched.version) return false;
    // Only a batch notices that an absent key came and went.
    if (read.exists()) return true;
  }
  watched_.push_back(watched);
  watchers_.push_back(step);
  return true;
}

bool DraftKeys::NeedsTombstone() const {
  return std::ranges::any_of(
      slots_, [](const auto& slot) { return slot.second.came_and_went(); });
}

Batch DraftKeys::ToBatch(bool writes, bool as_written) const {
  std::vector<const KeySlot*> changed;
  changed.reserve(slots_.size());
  for (const auto& entry : slots_) {
    if (writes && entry.second.is_changed()) changed.push_back(&entry);
  }
  if (as_written) {
    std::ranges::sort(changed, {}, [](const auto* entry) {
      return entry->second.last_write;
    });
  } else {
    SortByKey(changed, &KeySlot::first);
  }
  Batch batch{.conditions = watched_};
  batch.mutations.reserve(changed.size());
  for (const auto* const entry : changed) {
    const auto mutation = MutationOf(entry->first, entry->second);
    if (mutation) batch.Add(*mutation);
  }
  AddChecksOfReads(&batch);
  SortByKey(std::span(batch.conditions).subspan(watched_.size()),
            &Condition::key);
  return batch;
}

// Steps take effect when the batch is decided. If they only read, the moment of
// the last read will do: then one hot key that is read last spoils nothing.
// Reads of one moment need no check even after a WATCH, since a watched key
// that is unchanged later was unchanged then.
void DraftKeys::AddChecksOfReads(Batch* batch) const {
  uint64_t first = UINT64_MAX;
  uint64_t last = 0;
  bool needs_values = false;
  for (const auto& [key, slot] : slots_) {
    if (slot.use == KeyUse::kNothing) continue;
    first = std::min(first, slot.watermark);
    last = std::max(last, slot.watermark);
    needs_values |= slot.use > KeyUse::kPresence;
  }
  const bool is_at_last_read =
      batch->mutations.empty() &&
      (first == last || (needs_values && watched_.empty()));
  for (const auto& [key, slot] : slots_) {
    if (slot.use == KeyUse::kNothing || !slot.read) continue;
    const uint64_t version = slot.read->version();
    if (!is_at_last_read) {
      const bool takes_any = slot.use == KeyUse::kPresence && version != 0;
      batch->conditions.push_back({key, takes_any ? kAnyVersion : version});
    } else if (slot.watermark != last) {
      batch->conditions.push_back({key, version, slot.absent_since});
    }
  }
}

}  // namespace whale::gateway
