// The commands of Redis Sentinel, and subscriptions to its events. They need no
// token, because clients often give sentinels no password.
#include "gateway/state/sentinel.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "gateway/protocol/command.h"
#include "gateway/protocol/glob.h"
#include "gateway/session/sentinel_addresses.h"
#include "gateway/session/session.h"

namespace whale::gateway {
namespace {

// Of a master, a channel or a pattern.
constexpr size_t kMaxSentinelNameBytes = 128;
constexpr size_t kMaxSubscriptions = 64;

constexpr std::string_view kSwitchMaster = "+switch-master";
// The events that client libraries subscribe to. Only the first and +sdown
// happen here. node-redis omits the sign of the first, so it needs the other.
constexpr std::array<std::string_view, 20> kSentinelEvents = {
    kSwitchMaster,
    "switch-master",
    "+sdown",
    "-sdown",
    "+odown",
    "-odown",
    "+slave",
    "+replica",
    "+sentinel",
    "-dup-sentinel",
    "+reboot",
    "+reset-master",
    "+elected-leader",
    "+try-failover",
    "+failover-end",
    "+failover-end-for-timeout",
    "+convert-to-slave",
    "+role-change",
    "+slave-reconf-done",
    "+replica-reconf-done"};

// -------------------------------------------------------------------- SENTINEL

void ReplyInstance(
    Reply& reply,
    std::initializer_list<std::pair<std::string_view, std::string>> fields) {
  reply.Map(fields.size());
  for (const auto& [name, value] : fields) {
    reply.Bulk(name);
    reply.Bulk(value);
  }
}

void ReplyMaster(Call& call, const std::string& name, const HostPort& address) {
  ReplyInstance(call.reply(),
                {{"name", name},
                 {"ip", address.host},
                 {"port", absl::StrCat(address.port)},
                 {"flags", "master"},
                 {"role-reported", "master"},
                 {"config-epoch", "0"},
                 {"num-slaves", "0"},
                 {"num-other-sentinels",
                  absl::StrCat(OtherSentinelsFor(call.session()).size())},
                 {"quorum", "1"}});
}

void ReplySentinels(Call& call) {
  const std::vector<HostPort> others = OtherSentinelsFor(call.session());
  call.reply().Array(others.size());
  for (const HostPort& other : others) {
    ReplyInstance(call.reply(), {{"name", other.Text()},
                                 {"ip", other.host},
                                 {"port", absl::StrCat(other.port)},
                                 {"flags", "sentinel"}});
  }
}

// SENTINEL SUBCOMMAND NAME. There is one master, whatever the client calls it.
// Returns false if there is no such subcommand.
bool ReplyAboutMaster(Call& call, const std::optional<Master>& master) {
  Reply& reply = call.reply();
  if (call.Is(1, "get-master-addr-by-name")) {
    // Even a presumed one, because Lettuce asks no other sentinel.
    if (master) {
      reply.Array(2);
      reply.Bulk(master->address.host);
      reply.Bulk(absl::StrCat(master->address.port));
    } else {
      reply.NullArray();
    }
  } else if (call.Is(1, "master")) {
    if (master && !master->is_presumed) {
      ReplyMaster(call, std::string(call[2]), master->address);
    } else {
      // With a master that is flagged as down, node-redis asks no other one.
      reply.Error(
          "ERR No such master with that name: this gateway is not ready");
    }
  } else if (call.Is(1, "sentinels")) {
    ReplySentinels(call);
  } else if (call.Is(1, "replicas") || call.Is(1, "slaves")) {
    reply.Array(0);
  } else {
    return false;
  }
  call.session().sentinel_client.master_name = call[2];
  return true;
}

// Returns true if the command's function will run again.
bool WaitsUntilSettled(Call& call) {
  if (IsSentinelSettled(call.facts(), call.owner().stats().now_ns()))
    return false;
  call.KeepArguments();
  call.session().host().AtNextTick([&call] { call.command().run(call); });
  return true;
}

void RunSentinel(Call& call) {
  Facts& facts = call.facts();
  SentinelClient& client = call.session().sentinel_client;
  const bool is_of_peer = call.size() <= 3 && call.Is(1, "peer");
  if (!is_of_peer && WaitsUntilSettled(call)) return;
  if (call.Is(1, "get-master-addr-by-name") || call.Is(1, "master") ||
      call.Is(1, "masters")) {
    NoteQuestion(call.session());
  }
  const std::optional<Master> master = MasterFor(call.session());
  if (is_of_peer) {
    call.reply().Simple((call.size() == 2 ? OwnReport(facts)
                                          : ReportFor(call[2], call.session()))
                            .Text());
  } else if (call.size() == 2 && call.Is(1, "masters")) {
    const bool is_known = master && !master->is_presumed;
    call.reply().Array(is_known ? 1 : 0);
    if (is_known) {
      ReplyMaster(call, facts.sentinel.options.name, master->address);
    }
  } else if (call.size() != 3 || !IsMasterName(call[2]) ||
             !ReplyAboutMaster(call, master)) {
    return call.FinishWithError(
        "ERR only SENTINEL MASTERS, and GET-MASTER-ADDR-BY-NAME, MASTER, "
        "REPLICAS and SENTINELS with a master's name exist here");
  }
  // Jedis asks and then subscribes, and must hear of a change in between.
  if (master && client.subscriptions() == 0) client.master = master->address;
  client.has_asked = true;
  facts.sentinel.is_used = true;
  facts.readiness.ProbeAlways();
  call.Finish();
}

// Clients check the master that a sentinel has named.
void RunRole(Call& call) {
  if (call.session().sentinel_client.is_on_sentinel_port) {
    call.reply().Array(2);
    call.reply().Bulk("sentinel");
    call.reply().Array(1);
    call.reply().Bulk(call.facts().sentinel.options.name);
    return call.Finish();
  }
  call.reply().Array(3);
  call.reply().Bulk("master");
  call.reply().Integer(0);  // the offset of replication
  call.reply().Array(0);    // replicas
  call.Finish();
}

// --------------------------------------------------------------- Subscriptions

bool UsesPatterns(const Call& call) { return call.command().name[0] == 'p'; }

std::set<std::string>& SubscribedNamesOf(Call& call) {
  SentinelClient& client = call.session().sentinel_client;
  return UsesPatterns(call) ? client.patterns : client.channels;
}

bool NamesEvent(const Call& call, std::string_view name,
                std::string_view event) {
  if (name.size() > kMaxSentinelNameBytes) return false;
  return UsesPatterns(call) ? MatchesGlob(name, event) : name == event;
}

// `name`: null if there was nothing to unsubscribe from.
void ConfirmSubscription(Call& call, const std::string* name) {
  Reply& reply = call.reply();
  reply.Push(3);
  reply.Bulk(call.command().name);
  name == nullptr ? reply.Null() : reply.Bulk(*name);
  reply.Integer(
      static_cast<int64_t>(call.session().sentinel_client.subscriptions()));
}

// Returns false with the call finished. These commands have one reply for each
// name, which would not fit into the array of an EXEC.
bool MayChangeSubscriptions(Call& call) {
  Transaction& transaction = call.session().transaction();
  if (transaction.is_queuing()) {
    transaction.OnCommandRefused();
    call.FinishWithError("ERR Command not allowed inside a transaction");
    return false;
  }
  if (call.size() - 1 <= kMaxSubscriptions) return true;
  call.FinishWithError("ERR at most 64 channels or patterns at a time");
  return false;
}

void RunSubscribe(Call& call) {
  if (!MayChangeSubscriptions(call) || WaitsUntilSettled(call)) return;
  SentinelClient& client = call.session().sentinel_client;
  const auto names = call.arguments().subspan(1);
  for (const std::string_view name : names) {
    // Any other subscription would never deliver, and nobody would notice.
    if (std::ranges::none_of(kSentinelEvents, [&](std::string_view event) {
          return NamesEvent(call, name, event);
        })) {
      return call.FinishWithError(absl::StrCat(
          "ERR unknown command '", std::string(call[0]),
          "': Whale has no channels but those of Sentinel, such as ",
          std::string(kSwitchMaster)));
    }
  }
  if (client.subscriptions() >= kMaxSubscriptions) {
    return call.FinishWithError("ERR the connection has 64 subscriptions");
  }
  Sentinel& sentinel = call.facts().sentinel;
  if (client.subscriptions() == 0) {
    client.seen_switch = sentinel.last_switch().number;
    if (client.master.host.empty()) {
      client.master = MasterFor(call.session()).value_or(Master()).address;
    }
  }
  client.has_asked = true;
  for (const std::string_view name : names) {
    if (NamesEvent(call, name, kSwitchMaster) ||
        NamesEvent(call, name, "+sdown")) {
      sentinel.has_had_subscriber = true;
    }
    ConfirmSubscription(call, &*SubscribedNamesOf(call).emplace(name).first);
  }
  call.Finish();
}

void RunUnsubscribe(Call& call) {
  if (!MayChangeSubscriptions(call)) return;
  std::set<std::string>& subscribed = SubscribedNamesOf(call);
  std::vector<std::string> names(call.arguments().begin() + 1,
                                 call.arguments().end());
  if (names.empty()) names.assign(subscribed.begin(), subscribed.end());
  if (names.empty()) ConfirmSubscription(call, nullptr);
  for (const std::string& name : names) {
    subscribed.erase(name);
    ConfirmSubscription(call, &name);
  }
  call.Finish();
}

void PublishEvent(const std::string& channel, const std::string& text,
                  Session& session) {
  const SentinelClient& client = session.sentinel_client;
  Reply reply;
  reply.Start(session.protocol_version);
  const auto add = [&](std::initializer_list<std::string_view> words) {
    reply.Push(words.size());
    for (const std::string_view word : words) reply.Bulk(word);
  };
  if (client.channels.contains(channel)) add({"message", channel, text});
  for (const std::string& pattern : client.patterns) {
    if (MatchesGlob(pattern, channel))
      add({"pmessage", pattern, channel, text});
  }
  reply.MoveTo(&session.output());
}

constexpr uint32_t kSubscribing = kFree | kExclusive | kAtOnce;

constexpr Command kSentinelCommands[] = {
    {"sentinel", -2, kFree | kExclusive, kNoKeys, "sentinel",
     "Names a ready gateway as the master", &RunSentinel},
    {"role", 1, 0, kNoKeys, "server", "Says that this is a master", &RunRole},
    {"subscribe", -2, kSubscribing, kNoKeys, "pubsub",
     "Subscribes to events of Sentinel", &RunSubscribe},
    {"psubscribe", -2, kSubscribing, kNoKeys, "pubsub",
     "Subscribes to events of Sentinel by patterns", &RunSubscribe},
    {"unsubscribe", -1, kSubscribing, kNoKeys, "pubsub", "Ends subscriptions",
     &RunUnsubscribe},
    {"punsubscribe", -1, kSubscribing, kNoKeys, "pubsub",
     "Ends subscriptions by patterns", &RunUnsubscribe},
};

}  // namespace

bool IsMasterName(std::string_view name) {
  return !name.empty() && name.size() <= kMaxSentinelNameBytes &&
         std::ranges::all_of(name, absl::ascii_isgraph);
}

std::string WhyNotForSentinel(const Command& command) {
  // RESET would make it an ordinary connection.
  if (((command.flags & kFree) != 0 && command.name != "reset") ||
      command.name == "info" || command.name == "role") {
    return "";
  }
  return absl::StrCat("ERR unknown command '", std::string(command.name),
                      "': this is the gateway's --sentinel-port; send it to "
                      "the master");
}

bool PublishSwitch(const MasterSwitch& event, Session& session) {
  SentinelClient& client = session.sentinel_client;
  // The output of a busy session may end within the array of an EXEC.
  if (client.subscriptions() == 0 || !session.is_done() ||
      session.transaction().has_next() || session.is_over() ||
      session.facts().readiness.is_stopping()) {
    return false;
  }
  const std::optional<Master> master = MasterFor(session);
  if (!master) return false;
  const HostPort& to = master->address;
  HostPort from = std::exchange(client.master, to);
  const bool is_new =
      std::exchange(client.seen_switch, event.number) != event.number;
  if (from.Text() == to.Text()) {
    if (!is_new) return false;
    from = event.from;
  }
  if (from.host.empty()) from = to;
  const std::string old = absl::StrCat(
      client.master_name.empty() ? session.facts().sentinel.options.name
                                 : client.master_name,
      " ", from.host, " ", from.port);
  if (from.Text() != to.Text())
    PublishEvent("+sdown", "master " + old, session);
  PublishEvent(std::string(kSwitchMaster),
               absl::StrCat(old, " ", to.host, " ", to.port), session);
  return !session.output().empty();
}

std::span<const Command> SentinelCommands() { return kSentinelCommands; }

}  // namespace whale::gateway
