#include "gateway/exec/element_reads.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/check.h"
#include "common/hash.h"
#include "gateway/protocol/command.h"
#include "gateway/store/database_keys.h"
#include "proto/long_messages.h"

namespace whale::gateway {
namespace {

// Shorter values are cheaper to fetch in a bundle than to select from.
constexpr size_t kMinSelectedBytes = 2 << 10;

std::span<const std::string_view> NamesOf(const Call& call) {
  return call.arguments().subspan(2);
}

uint64_t KeyHintOf(const Call& call) {
  return HashKey(call[1]) + call.database();
}

class SelectRequestSize {
 public:
  // Returns false if the request is too large with this call.
  bool Add(const Call& call) {
    names_ += NamesOf(call).size();
    for (const std::string_view name : NamesOf(call))
      bytes_ += wire::SizedBytes(name);
    return names_ <= wire::kMaxNames && bytes_ <= wire::kMaxSelectBytes;
  }

 private:
  size_t names_ = 0;
  size_t bytes_ = 0;
};

int64_t WaitsSinceNs(const ElementReads::Reader& reader) {
  return reader.call->owner().stats().now_ns() - reader.call->WaitedNs();
}

void FailOverdueReaders(std::deque<ElementReads::Reader>* waiting) {
  std::vector<Call*> overdue;
  std::erase_if(*waiting, [&overdue](const ElementReads::Reader& reader) {
    if (!reader.call->IsOverdue()) return false;
    overdue.push_back(reader.call);
    return true;
  });
  // Only now, because their clients' next reads join the others.
  for (Call* const call : overdue)
    call->FinishWithError(WaitedTooLongFor("other reads of its key"));
}

void ReadWhole(const ElementReads::Reader& reader) {
  const RequestScope scope = reader.call->Requests();
  reader.call->Read(reader.of_whole);
}

void FinishWithoutValue(const ElementReads::Reader& reader,
                        const absl::Status& status, uint64_t watermark) {
  if (!absl::IsNotFound(status))
    return reader.call->FinishWithError(AsReadFailure(status));
  reader.of_whole(*reader.call, Entry());
  reader.call->FinishRead(/*is_hit=*/false, ReadPlace::At(watermark));
}

// `first`: the position of the reader's names in the request.
void FinishSelected(const ElementReads::Reader& reader,
                    const wire::Selection& selection, size_t first,
                    uint64_t watermark) {
  Call& call = *reader.call;
  if (selection.type != reader.type) {
    call.reply().Error(kWrongType);
  } else if (NamesOf(call).empty()) {
    call.reply().Integer(static_cast<int64_t>(selection.count));
  } else {
    Collection named(reader.type);
    for (const std::string_view name : NamesOf(call)) {
      if (const auto value = selection.values[first++]) named.Put(name, *value);
    }
    reader.of_named(call, named);
  }
  call.FinishRead(/*is_hit=*/true, ReadPlace::At(watermark));
}

}  // namespace

void ElementReads::Read(const Reader& reader) {
  Call& call = *reader.call;
  WHALE_DCHECK(call.draft() == nullptr);
  call.KeepArguments();
  if (!SelectRequestSize().Add(call)) return ReadWhole(reader);
  const uint64_t hint = KeyHintOf(call);
  if (!large_keys_.Has(hint) ||
      (!too_long_keys_.Has(hint) &&
       store_->HasNearBackup(StoredKey(call.database(), call[1])))) {
    return Get(reader);
  }
  Select(reader);
}

// With a limit, because a pipeline sends many reads before the first reply.
void ElementReads::Get(const Reader& reader) {
  if (free_gets_.empty()) {
    free_gets_.push_back(gets_.size());
    gets_.emplace_back();
  }
  const uint32_t index = free_gets_.back();
  free_gets_.pop_back();
  gets_[index] = reader;
  reader.call->store().GetInto((*reader.call)[1], this, index,
                               wire::kMaxLongValueBytes);
}

ElementReads::Reader ElementReads::TakeGet(uint32_t index) {
  free_gets_.push_back(index);
  return gets_[index];
}

void ElementReads::OnValue(uint32_t index, const client::ValueView& found) {
  const Reader reader = TakeGet(index);
  if (found.typed && found.value.size() >= kMinSelectedBytes)
    large_keys_.Add(KeyHintOf(*reader.call));
  reader.of_whole(*reader.call, Entry({.value = std::string(found.value),
                                       .typed = found.typed}));
  reader.call->FinishRead(/*is_hit=*/true, {found.version, found.watermark});
}

void ElementReads::OnAbsent(uint32_t index, const absl::Status& not_found,
                            uint64_t watermark) {
  FinishWithoutValue(TakeGet(index), not_found, watermark);
}

void ElementReads::OnNoValue(uint32_t index, const absl::Status& status) {
  TakeGet(index).call->FinishWithError(AsReadFailure(status));
}

void ElementReads::OnTooLong(uint32_t index, size_t /*value_bytes*/) {
  const Reader reader = TakeGet(index);
  const uint64_t hint = KeyHintOf(*reader.call);
  large_keys_.Add(hint);
  too_long_keys_.Add(hint);
  Select(reader);
}

void ElementReads::Select(const Reader& reader) {
  const Call& call = *reader.call;
  ByKey::value_type& key =
      *selects_.try_emplace(StoredKey(call.database(), call[1])).first;
  // A call that has waited elsewhere could miss its deadline behind the stalled
  // request of a younger one.
  if (key.second.in_flight == 0 ||
      WaitsSinceNs(reader) + call.facts().deadline.sweep_ns() <
          key.second.since_ns) {
    return Send(&key, {reader});
  }
  key.second.waiting.push_back(reader);
}

void ElementReads::SendWaiting(ByKey::value_type* key) {
  std::deque<Reader>& waiting = key->second.waiting;
  std::vector<Reader> readers;
  SelectRequestSize size;
  while (!waiting.empty() && size.Add(*waiting.front().call) &&
         (readers.empty() ||
          HaveSimilarDeadlines(*readers.front().call, *waiting.front().call))) {
    readers.push_back(waiting.front());
    waiting.pop_front();
  }
  Send(key, std::move(readers));
}

void ElementReads::Send(ByKey::value_type* key, std::vector<Reader> readers) {
  WHALE_CHECK(!readers.empty());
  std::string names;
  for (const Reader& reader : readers) {
    for (const std::string_view name : NamesOf(*reader.call))
      wire::AppendSized(name, &names);
  }
  ++key->second.in_flight;
  const Reader oldest = std::ranges::min(readers, {}, &WaitsSinceNs);
  key->second.since_ns = WaitsSinceNs(oldest);
  const RequestScope scope = oldest.call->Requests();
  store_->Select(
      key->first, names,
      [this, key, readers = std::move(readers)](
          const absl::StatusOr<std::string>& reply, uint64_t watermark) {
        // It still counts as in flight, so the clients' next reads
        // wait together.
        const std::span<const Reader> left = Finish(readers, reply, watermark);
        std::deque<Reader>& waiting = key->second.waiting;
        waiting.insert(waiting.begin(), left.begin(), left.end());
        FailOverdueReaders(&waiting);
        if (!waiting.empty()) SendWaiting(key);
        if (--key->second.in_flight == 0)
          selects_.erase(selects_.find(key->first));
      });
}

std::span<const ElementReads::Reader> ElementReads::Finish(
    std::span<const Reader> readers, const absl::StatusOr<std::string>& reply,
    uint64_t watermark) {
  const absl::Status& status = reply.status();
  if (!status.ok() && !absl::IsOutOfRange(status) &&
      !absl::IsUnimplemented(status)) {
    if (absl::IsNotFound(status))
      large_keys_.Remove(KeyHintOf(*readers.front().call));
    for (const Reader& reader : readers)
      FinishWithoutValue(reader, status, watermark);
    return {};
  }
  const std::optional<wire::Selection> selection =
      reply.ok() ? wire::Selection::Parse(*reply) : std::nullopt;
  const uint64_t hint = KeyHintOf(*readers.front().call);
  const size_t value_bytes = selection ? selection->value_bytes : 0;
  if (value_bytes < kMinSelectedBytes) large_keys_.Remove(hint);
  if (value_bytes <= wire::kMaxLongValueBytes) too_long_keys_.Remove(hint);
  if (!selection) {
    for (const Reader& reader : readers) ReadWhole(reader);
    return {};
  }
  for (size_t first = 0; !readers.empty(); readers = readers.subspan(1)) {
    const Reader& reader = readers.front();
    const size_t end = first + NamesOf(*reader.call).size();
    if (end <= selection->values.size()) {
      FinishSelected(reader, *selection, first, watermark);
    } else if (first > 0) {
      break;
    } else {
      // It has had the whole reply. Two replies would be of two moments.
      ReadWhole(reader);
    }
    first = end;
  }
  return readers;
}

}  // namespace whale::gateway
