#include "node/list_queue.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include "proto/scan_page.h"

namespace whale::node {
namespace {

// A request for a page of a scan costs as much as so many keys.
constexpr uint64_t kScanRequestCost = 8;

}  // namespace

wire::Result ListQueue::Add(const ClientRequest& request) {
  // The client may change its memory: first copied, then checked.
  const bool is_scan = (request.header.flags & wire::kOrdered) != 0;
  wire::ListPosition from{.shard = request.header.shard};
  if (!is_scan) std::memcpy(&from, request.value.data(), sizeof(from));
  if (from.place >= wire::kListEnd || from.shard != request.header.shard) {
    return wire::Result::kInvalid;
  }
  const auto of_client = std::count_if(
      waiting_.begin(), waiting_.end(), [&request](const ListKeys& list) {
        return list.connection == request.connection;
      });
  if (static_cast<size_t>(of_client) >=
      (is_scan ? wire::kMaxJoinedScans : kMostPerClient)) {
    return wire::Result::kResourceExhausted;
  }
  waiting_.push_back(
      {.connection = request.connection,
       .tag = request.header.tag,
       .key = std::string(request.key),
       .from = from,
       .most_keys = request.header.argument,
       .flags = request.header.flags,
       .end = is_scan ? std::string(request.value) : std::string(),
       .scan_limit = is_scan ? request.header.lifetime_ms : 0});
  return wire::Result::kOk;
}

void ListQueue::ServeTurn(const uint64_t* scanned_keys,
                          absl::FunctionRef<void(ListKeys)> serve) {
  for (uint64_t cost = 0; !waiting_.empty() && cost < wire::kMaxScanVisits;) {
    ListKeys list = std::move(waiting_.front());
    waiting_.pop_front();
    cost += list.Has(wire::kOrdered) ? kScanRequestCost : wire::kMaxScanVisits;
    const uint64_t before = *scanned_keys;
    serve(std::move(list));
    cost += *scanned_keys - before;
  }
}

void ListQueue::Join(absl::FunctionRef<void(std::span<ListKeys* const>)> join) {
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    std::array<ListKeys*, wire::kMaxJoinedScans> run;
    size_t count = 0;
    const ListKeys& first = *at;
    do {
      run[count++] = &*at++;
    } while (first.scan_limit != 0 && at != waiting_.end() &&
             count < run.size() && at->connection == first.connection &&
             at->scan_limit == first.scan_limit && at->key == first.key &&
             at->from.shard > run[count - 1]->from.shard);
    if (count > 1) join({run.data(), count});
    for (size_t i = 0; i < count; ++i) run[i]->scan_limit = 0;
  }
}

void ListQueue::OnConnectionLost(fabric::ConnectionId connection) {
  std::erase_if(waiting_, [connection](const ListKeys& list) {
    return list.connection == connection;
  });
}

}  // namespace whale::node
