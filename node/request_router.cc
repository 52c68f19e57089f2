#include "node/request_router.h"

#include <algorithm>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/hash.h"
#include "common/planted_bug.h"
#include "common/rare_branch.h"
#include "proto/get_bundle.h"
#include "proto/scan_page.h"

namespace whale::node {
namespace {

bool MayGoOn(const ClientRequest& request) {
  return request.is_permitted ||
         request.header.type == wire::RequestType::kWaitReplicated;
}

wire::Reply ReplyFor(const ClientRequest& request, wire::Result result) {
  wire::Reply reply{};
  reply.type = request.header.type;
  reply.result = result;
  reply.shard = request.header.shard;
  reply.tag = request.header.tag;
  return reply;
}

}  // namespace

inline void RequestRouter::CountQueued() {
  if (runtime_->stages.Count(Stage::kQueue)) {
    runtime_->stages.Add(Stage::kQueue, CycleCount() - polled_cycles_);
  }
}

// ------------------------------------------------------ fetching memory early

void RequestRouter::OnPolled(std::span<const fabric::Event> events) {
  polled_cycles_ = CycleCount();
  polled_count_ = events.size();
  char* keys = keys_->data();
  Polled* polled = polled_.data();
  for (const fabric::Event& event : events) {
    ClientRequest& request = polled->request;
    polled->replica = nullptr;
    polled->is_request = event.kind == fabric::EventKind::kReceived &&
                         ClientPort::Parse(event, &request);
    if (polled->is_request) {
      if (request.header.type != wire::RequestType::kGet) {
        std::memcpy(keys, request.key.data(), request.key.size());
        request.key = {keys, request.key.size()};
        keys += request.key.size();
      }
      polled->replica = Find(request.header.shard);
      polled->hash = HashKey(request.key);
    }
    ++polled;
  }
}

// One right behind the other: what misses the TLB holds up what follows it, but
// not others of its kind.
void RequestRouter::PrefetchIndex() const {
  for (const Polled& polled : std::span(polled_).first(polled_count_)) {
    if (polled.replica != nullptr) polled.replica->Prefetch(polled.hash);
  }
}

void RequestRouter::PrefetchRecords(size_t begin, size_t end) const {
  for (const Polled& polled : std::span(polled_).subspan(begin, end - begin)) {
    if (polled.replica != nullptr) polled.replica->PrefetchRecord(polled.hash);
  }
}

// ------------------------------------------------------------------- requests

void RequestRouter::Refuse(const ClientRequest& request, wire::Result result,
                           wire::Reason reason) {
  wire::Reply reply = ReplyFor(request, result);
  reply.detail = static_cast<uint32_t>(reason);
  if (is_sampling()) sampler_.OnReply(request.connection, reply.tag, 0);
  clients_->Answer(request.connection, reply);
}

void RequestRouter::SendSample(const ClientRequest& request) {
  const std::optional<std::string> sample =
      sampler_.Look(request.connection, request.header.lifetime_ms);
  if (!sample) {
    Refuse(request, wire::Result::kResourceExhausted, wire::Reason::kQueueFull);
    return;
  }
  wire::Reply reply = ReplyFor(request, wire::Result::kOk);
  reply.value_bytes = static_cast<uint32_t>(sample->size());
  clients_->Answer(request.connection, reply, *sample);
}

void RequestRouter::OnMessage(fabric::ConnectionId connection, size_t index) {
  Polled& polled = polled_[index];
  ClientRequest& request = polled.request;
  if (!clients_->Take(connection, polled.is_request ? &request : nullptr)) {
    return;
  }
  const wire::RequestType type = request.header.type;
  if (!MayGoOn(request) || polled.replica == nullptr) [[unlikely]] {
    OnStray(polled);
    return;
  }
  if ((request.header.flags & wire::kBundled) != 0 &&
      type == wire::RequestType::kGet) {
    // The sampler knows only single gets. An empty reply asks for those.
    if (is_sampling()) {
      wire::Reply reply = ReplyFor(request, wire::Result::kOk);
      reply.epoch = request.header.epoch;
      clients_->Answer(connection, reply);
    } else if (polled.replica->Admit(request)) {
      gets_.push_back(&polled);
    }
    return;
  }
  if (is_sampling()) sampler_.OnRequest(request);
  if (!polled.replica->Admit(request)) return;
  if (type == wire::RequestType::kList || type == wire::RequestType::kReadLog) {
    OnListOrLogRead(polled);
  } else if (!request.key.empty() &&
             !polled.replica->keys().Serves(request.key, polled.hash)) {
    OnKeyNotServed(polled);
  } else if (type == wire::RequestType::kGet) {
    gets_.push_back(&polled);
  } else if (request.value.size() < request.header.value_bytes ||
             request.value.size() > wire::kMaxShortValueBytes) {
    OnLargeWrite(polled);
  } else {
    CountQueued();
    const StageTimer timer(&runtime_->stages, Stage::kAppend);
    polled.replica->Write(request, polled.hash);
    if (is_sampling()) sampler_.OnHandedOver(request);
  }
}

void RequestRouter::OnLargeWrite(Polled& polled) {
  ClientRequest& request = polled.request;
  if ((request.header.flags & wire::kHasBuffer) != 0) {
    values_->Fetch(request);
    return;
  }
  if (Planted("long-put-unbounded")) {
    polled.replica->Write(request, polled.hash);
    return;
  }
  const primary::ValueOwner value =
      request.value.empty() ? nullptr : values_->KeepLongValue(request);
  if (value == nullptr) {
    RareBranch<"values: no room for a long put">();
    Refuse(request, wire::Result::kResourceExhausted, wire::Reason::kQueueFull);
    return;
  }
  request.value = {reinterpret_cast<const char*>(value.get()),
                   request.value.size()};
  CountQueued();
  const StageTimer timer(&runtime_->stages, Stage::kAppend);
  polled.replica->Write(request, polled.hash, &value);
  if (is_sampling()) sampler_.OnHandedOver(request);
}

void RequestRouter::OnStray(const Polled& polled) {
  const ClientRequest& request = polled.request;
  if (request.is_permitted && wire::AsksForSample(request.header)) {
    SendSample(request);
    return;
  }
  if (MayGoOn(request)) {
    Refuse(request, wire::Result::kInvalid);
    return;
  }
  const bool renewed = request.header.type == wire::RequestType::kShowTicket &&
                       clients_->TakeTicket(request);
  Refuse(request, renewed ? wire::Result::kOk : wire::Result::kForbidden);
}

void RequestRouter::OnKeyNotServed(const Polled& polled) {
  const ClientRequest& request = polled.request;
  const replica::ShardKeys& keys = polled.replica->keys();
  if (!keys.is_serving()) {
    Refuse(request, wire::Result::kUnavailable, wire::Reason::kStarting);
  } else if (!keys.HasGivenUp(request.key, polled.hash)) {
    Refuse(request, wire::Result::kInvalid);
  } else if (request.header.type == wire::RequestType::kGet) {
    Refuse(request, wire::Result::kMoved);
  } else {
    polled.replica->AnswerMoved(request);
  }
}

void RequestRouter::OnListOrLogRead(const Polled& polled) {
  const ClientRequest& request = polled.request;
  if (!polled.replica->keys().is_serving()) {
    Refuse(request, wire::Result::kUnavailable, wire::Reason::kStarting);
  } else if (request.header.type == wire::RequestType::kReadLog) {
    polled.replica->Serve(LogReadOf(request));
  } else if (const wire::Result result = lists_.Add(request);
             result != wire::Result::kOk) {
    Refuse(request, result, wire::Reason::kQueueFull);
  }
}

// The value is whole now. The epoch may have ended meanwhile.
void RequestRouter::OrderPut(const ClientRequest& request,
                             const primary::ValueOwner& value) {
  Replica* replica = Find(request.header.shard);
  if (is_sampling()) sampler_.OnValueFetched(request);
  if (!replica->Admit(request)) return;
  const StageTimer timer(&runtime_->stages, Stage::kAppend);
  replica->Write(request, HashKey(request.key), &value);
  if (is_sampling()) sampler_.OnHandedOver(request);
}

void RequestRouter::ServeReads() {
  if (gets_.empty()) return;
  const Replica* announced = nullptr;
  for (const Polled* get : gets_) {
    // Gets of one shard mostly come together; announcing twice does no harm.
    if (get->replica != announced) get->replica->AnnounceForReads();
    announced = get->replica;
  }
  if (is_sampling()) sampler_.SkipWaits();
  for (const Polled* get : gets_) {
    CountQueued();
    const StageTimer timer(&runtime_->stages, Stage::kLookup);
    if ((get->request.header.flags & wire::kBundled) != 0) {
      get->replica->ServeBundle(GetOf(get->request, 0));
      continue;
    }
    get->replica->Serve(GetOf(get->request, get->hash));
    if (is_sampling()) sampler_.OnHandedOver(get->request);
  }
  gets_.clear();
}

void RequestRouter::JoinScans(std::span<ListKeys* const> scans) const {
  using Iterator = replica::SortedKeys::Iterator;
  const ListKeys& first = *scans.front();
  std::vector<Iterator> heap;
  heap.reserve(scans.size());
  double part = 0;
  for (const ListKeys* scan : scans) {
    const Replica& replica = *Find(scan->from.shard);
    const replica::SortedKeys* const keys = replica.sorted_keys();
    if (keys == nullptr) return;
    const HashRange& range = replica.keys().served();
    part += static_cast<double>(range.last - range.first) * 0x1p-64;
    heap.push_back(keys->Seek(first.key));
    if (heap.back().at_end()) heap.pop_back();
  }
  const uint64_t wanted =
      wire::ScanShare(std::min<uint64_t>(first.scan_limit, UINT32_MAX), part);
  if (wanted > wire::kMaxScanVisits) return;
  const auto is_later = [](const Iterator& a, const Iterator& b) {
    return a.key() > b.key();
  };
  std::ranges::make_heap(heap, is_later);
  for (uint64_t i = 1; i < wanted && !heap.empty(); ++i) {
    std::ranges::pop_heap(heap, is_later);
    heap.back().Next();
    if (heap.back().at_end()) {
      heap.pop_back();
    } else {
      std::ranges::push_heap(heap, is_later);
    }
  }
  if (!heap.empty() && IsReservedKey(heap.front().key())) return;
  for (ListKeys* scan : scans) {
    scan->most_keys = wanted;
    if (!heap.empty()) scan->through = heap.front().key();
  }
}

bool RequestRouter::ServeList() {
  if (lists_.empty()) return false;
  lists_.Join([this](std::span<ListKeys* const> scans) { JoinScans(scans); });
  lists_.ServeTurn(&runtime_->counters.scanned_keys, [this](ListKeys list) {
    Replica* const replica = Find(list.from.shard);
    replica->Serve(std::move(list));
  });
  runtime_->urgent = true;
  return true;
}

}  // namespace whale::node
