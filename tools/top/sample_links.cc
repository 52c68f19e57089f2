#include "tools/top/sample_links.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/version.h"
#include "proto/operator_hello.h"

namespace whale::tools {
namespace {

// Without a coordinator, the last map and ticket stay in use.
constexpr absl::Duration kTopCoordinatorWait = absl::Seconds(1);

template <typename T>
bool TakeStruct(std::string_view* bytes, T* value) {
  if (bytes->size() < sizeof(T)) return false;
  std::memcpy(value, bytes->data(), sizeof(T));
  bytes->remove_prefix(sizeof(T));
  return true;
}

bool ParseSample(std::string_view bytes, ServerSample* sample) {
  const auto take = [&bytes](size_t count, std::vector<wire::SampleRow>* rows) {
    while (rows->size() < count) {
      if (!TakeStruct(&bytes, &rows->emplace_back())) return false;
    }
    return true;
  };
  return TakeStruct(&bytes, &sample->header) &&
         take(sample->header.keys, &sample->keys) &&
         take(sample->header.clients, &sample->clients) &&
         take(sample->header.slow, &sample->slow);
}

}  // namespace

SampleLinks::SampleLinks(const ClientOptions& options,
                         client::Connected cluster, absl::Duration interval)
    : timeout_(options.timeout),
      interval_(interval),
      coordinator_(options.coordinators, cluster.security),
      cluster_(std::move(cluster)) {}

TopFrame SampleLinks::NextFrame() {
  FollowMap();
  AwaitReplies();
  Poll(interval_, [] { return false; });
  for (auto& [server, link] : links_) {
    if (link.connection.value != 0 && !link.is_awaited) Ask(&link);
  }
  AwaitReplies();
  TopFrame frame;
  for (auto& [server, link] : links_) {
    if (const auto sample = std::exchange(link.sample, std::nullopt)) {
      // If the second sample is missing, the busiest rows are ranked by bytes.
      frame.Add(server, *sample, link.by_bytes.value_or(*sample));
    } else {
      frame.AddMissing(server, link.trouble.empty() ? "has only begun to sample"
                                                    : link.trouble);
    }
  }
  return frame;
}

void SampleLinks::FollowMap() {
  auto map = coordinator_.GetMap(0, absl::ZeroDuration(), kTopCoordinatorWait);
  if (map.ok() && map->servers_size() > 0) cluster_.map = *map;
  const auto current_pass = [this] {
    return tickets::PassOf(cluster_.ticket).value_or(tickets::Pass());
  };
  bool renews = map.ok() && !links_.empty();
  std::map<uint32_t, Link> former = std::exchange(links_, {});
  for (const proto::ServerEntry& server : cluster_.map.servers()) {
    Link& link = links_[server.server_id()];
    std::swap(link, former[server.server_id()]);
    if (link.incarnation != server.incarnation()) Close(&link, "");
    if (link.connection.value != 0) continue;
    if (std::exchange(renews, false)) {  // the ticket may have ended
      cluster_.ticket = coordinator_
                            .GetTicket(tickets::RenewalOf(current_pass()),
                                       kTopCoordinatorWait)
                            .value_or(cluster_.ticket);
    }
    Connect(server, current_pass(), &link);
  }
  for (auto& [server, link] : former) Close(&link, "");
}

void SampleLinks::Connect(const proto::ServerEntry& server,
                          const tickets::Pass& pass, Link* link) {
  link->incarnation = server.incarnation();
  if (server.fabric_address().empty()) {
    return Close(link, "is unreachable: it has not reported its address");
  }
  wire::Hello& hello = link->hello;
  hello = {};
  hello.magic = wire::kHelloMagic;
  hello.version = static_cast<uint16_t>(
      std::min(SpokenVersions().newest, cluster_.map.cluster_version()));
  hello.purpose = wire::Purpose::kClient;
  cluster_.map.cluster_uuid().copy(reinterpret_cast<char*>(hello.cluster_uuid),
                                   sizeof(hello.cluster_uuid));
  hello.to_server = server.server_id();
  hello.to_incarnation = server.incarnation();
  hello.nonce = ++nonce_;
  hello.features = wire::kIsOperator;
  tickets::Prove(pass, &hello);
  link->secret = pass.secret;
  link->target.ip = server.fabric_ip();
  link->connection =
      cluster_.fabric->Connect(link->target.For(server.fabric_address()),
                               std::as_bytes(std::span(&hello, 1)));
  link->is_awaited = true;
}

void SampleLinks::Close(Link* link, std::string trouble) {
  if (link->connection.value != 0) cluster_.fabric->Close(link->connection);
  link->connection = {};
  link->is_awaited = false;
  link->trouble = std::move(trouble);
}

void SampleLinks::Ask(Link* link, uint64_t format) {
  wire::Request request{};
  request.type = wire::RequestType::kReadLog;
  request.shard = wire::kSampleShard;
  request.argument = link->format = format;
  // The longest round.
  request.lifetime_ms = absl::ToInt64Milliseconds(
      interval_ + 2 * (timeout_ + kTopCoordinatorWait));
  std::byte* const message =
      cluster_.fabric->BeginMessage(link->connection, sizeof(request));
  if (message == nullptr) return Close(link, "is unreachable: connection lost");
  std::memcpy(message, &request, sizeof(request));
  cluster_.fabric->EndMessage(link->connection, sizeof(request));
  link->is_awaited = true;
}

void SampleLinks::AwaitReplies() {
  const auto is_due = [](const auto& entry) {
    return entry.second.is_awaited && entry.second.trouble.empty();
  };
  Poll(timeout_, [&] { return std::ranges::none_of(links_, is_due); });
  for (auto& entry : links_) {
    if (!is_due(entry)) continue;
    entry.second.trouble = absl::StrCat("is unreachable: no reply within ",
                                        absl::FormatDuration(timeout_));
  }
}

void SampleLinks::Poll(absl::Duration max, absl::FunctionRef<bool()> is_done) {
  const int64_t until_ns =
      clock_.NowNs() + absl::ToInt64Nanoseconds(std::min(max, absl::Hours(1)));
  std::array<fabric::Event, fabric::kMostEventsAtOnce> events;
  while (!is_done() && clock_.NowNs() < until_ns) {
    const size_t count = cluster_.fabric->Poll(events);
    if (count == 0) cluster_.fabric->Wait(until_ns);
    for (const fabric::Event& event : std::span(events).first(count)) {
      for (auto& [server, link] : links_) {
        if (link.connection == event.connection) OnEvent(event, &link);
      }
    }
  }
}

void SampleLinks::OnEvent(const fabric::Event& event, Link* link) {
  if (event.kind == fabric::EventKind::kConnectFailed ||
      event.kind == fabric::EventKind::kDisconnected) {
    const char* why =
        event.detail != nullptr ? event.detail : "connection lost";
    if (event.kind == fabric::EventKind::kConnectFailed) {
      link->target.OnFailed(link->target.by_name, why);
    }
    link->connection = {};
    return Close(link, absl::StrCat("is unreachable: ", why));
  }
  std::string_view bytes(reinterpret_cast<const char*>(event.data),
                         event.length_bytes);
  if (event.kind == fabric::EventKind::kReceived) return OnReply(bytes, link);
  if (event.kind != fabric::EventKind::kConnected) return;
  wire::Hello hello{};
  if (!TakeStruct(&bytes, &hello) ||
      !tickets::IsProvedAnswer(link->secret, link->hello, hello)) {
    return Close(link, "does not prove that it belongs to this cluster");
  }
  Ask(link);
}

void SampleLinks::OnReply(std::string_view message, Link* link) {
  link->is_awaited = false;
  wire::Reply reply{};
  ServerSample sample;
  const bool has_reply = TakeStruct(&message, &reply);
  if (link->format == wire::kByteSampleFormat) {
    link->trouble.clear();
    if (has_reply && ParseSample(message, &sample) &&
        sample.header.window_ns > 0) {
      link->by_bytes = std::move(sample);
    }
  } else if (reply.result == wire::Result::kResourceExhausted) {
    link->trouble = absl::StrCat("already serves ", wire::kMaxSampleViewers,
                                 " runs of `whale top`; end one of them");
  } else if (!has_reply || !ParseSample(message, &sample)) {
    Close(link, "sent a malformed reply; use the same release on both sides");
  } else {
    link->trouble.clear();
    if (sample.header.window_ns <= 0) return;
    link->sample = std::move(sample);
    link->by_bytes.reset();
    Ask(link, wire::kByteSampleFormat);
  }
}

}  // namespace whale::tools
