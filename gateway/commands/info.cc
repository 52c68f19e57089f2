// INFO, with the fields of Redis that monitoring tools read. Memory and
// keyspace describe the cluster, and the other sections this gateway.
#include "gateway/commands/info.h"

#include <unistd.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "common/check.h"
#include "gateway/protocol/command.h"
#include "gateway/session/sentinel_addresses.h"
#include "gateway/session/session.h"

namespace whale::gateway {
namespace {

// Clients call INFO when they connect. After the cluster has failed to count,
// INFO does not wait for it again for so long.
constexpr int64_t kCountPauseSeconds = 10;

struct InfoSource {
  const Facts& facts;
  std::optional<KeyCount> count;  // nullopt: not known

  template <typename Select>
  uint64_t Sum(Select select) const {
    uint64_t sum = 0;
    for (const Stats& stats : facts.stats) {
      sum += std::invoke(select, stats).value();
    }
    return sum;
  }
};

class InfoText {
 public:
  void Section(std::string_view title) {
    absl::StrAppend(&text_, text_.empty() ? "# " : "\r\n# ", std::string(title),
                    "\r\n");
  }
  void Field(const absl::AlphaNum& name, const absl::AlphaNum& value) {
    absl::StrAppend(&text_, name, ":", value, "\r\n");
  }
  const std::string& text() const { return text_; }

 private:
  std::string text_;
};

void InfoServer(const InfoSource& source, InfoText& out) {
  out.Field("redis_version", "7.0.15");
  out.Field("whale_version", source.facts.version);
  out.Field("redis_mode", "standalone");
  out.Field("process_id", getpid());
  out.Field("tcp_port", source.facts.port);
  out.Field("uptime_in_seconds",
            absl::ToInt64Seconds(absl::Now() - source.facts.started));
}

void InfoClients(const InfoSource& source, InfoText& out) {
  out.Field("connected_clients", source.facts.clients.load());
  out.Field("maxclients", source.facts.max_clients);
  out.Field("blocked_clients", 0);
}

void InfoMemory(const InfoSource& source, InfoText& out) {
  out.Field("number_of_cached_scripts", source.facts.scripts.size());
  out.Field("maxmemory_policy", source.facts.eviction.policy());
  if (!source.count) return;
  const auto field = [&out](const std::string& name, uint64_t bytes) {
    out.Field(name, bytes);
    out.Field(name + "_human",
              absl::StrFormat("%.2fM", static_cast<double>(bytes) / (1 << 20)));
  };
  field("used_memory", source.count->live_bytes);
  field("maxmemory", source.count->capacity_bytes);
}

// Some clients wait until nothing is loading any more.
void InfoPersistence(const InfoSource&, InfoText& out) {
  out.Field("loading", 0);
  out.Field("rdb_bgsave_in_progress", 0);
  out.Field("aof_rewrite_in_progress", 0);
}

void InfoStats(const InfoSource& source, InfoText& out) {
  const Facts& facts = source.facts;
  uint64_t errors = 0;
  for (const auto& [key, count] : facts.Errors()) errors += count;
  out.Field("total_connections_received", facts.connections.load());
  out.Field("total_commands_processed", facts.commands.load());
  out.Field("total_net_input_bytes", source.Sum(&Stats::received_bytes));
  out.Field("total_net_output_bytes", source.Sum(&Stats::sent_bytes));
  out.Field("rejected_connections", facts.refused_connections.load());
  out.Field("evicted_keys", facts.eviction.evicted_keys.load());
  out.Field("keyspace_hits", source.Sum(&Stats::hits));
  out.Field("keyspace_misses", source.Sum(&Stats::misses));
  out.Field("cross_group_commands", facts.cross_group_commands.load());
  out.Field("refused_scripts", facts.refused_scripts.load());
  out.Field("total_error_replies", errors);
  out.Field("client_output_buffer_limit_disconnections", facts.cut_off.load());
}

void InfoReplication(const InfoSource&, InfoText& out) {
  out.Field("role", "master");
  out.Field("connected_slaves", 0);
}

void InfoCommandStats(const InfoSource& source, InfoText& out) {
  for (const Command* command : Commands()) {
    const auto sum = [&](Counter CommandStats::*counter) {
      return source.Sum([&](const Stats& stats) -> const Counter& {
        return stats.commands[IndexOf(*command)].*counter;
      });
    };
    const uint64_t calls = sum(&CommandStats::calls);
    const uint64_t rejected = sum(&CommandStats::rejected);
    if (calls == 0 && rejected == 0) continue;
    const uint64_t time_us = sum(&CommandStats::time_ns) / 1000;
    out.Field("cmdstat_" + std::string(command->name),
              absl::StrFormat("calls=%d,usec=%d,usec_per_call=%.2f,"
                              "rejected_calls=%d,failed_calls=%d",
                              calls, time_us,
                              calls == 0 ? 0.0
                                         : static_cast<double>(time_us) /
                                               static_cast<double>(calls),
                              rejected, sum(&CommandStats::failed)));
  }
}

void InfoErrorStats(const InfoSource& source, InfoText& out) {
  std::map<std::string, uint64_t> by_code;
  for (const auto& [key, count] : source.facts.Errors()) {
    by_code[key.second] += count;
  }
  for (const auto& [code, count] : by_code) {
    out.Field("errorstat_" + code, absl::StrCat("count=", count));
  }
}

// As in Redis, an empty database has no line, and an avg_ttl of 0 is unknown.
// Counting the keys of other databases would take a walk through all keys.
void InfoKeyspace(const InfoSource& source, InfoText& out) {
  if (!source.count || source.count->keys == 0) return;
  out.Field("db0", absl::StrCat("keys=", source.count->keys, ",expires=",
                                source.count->expiring_keys, ",avg_ttl=0"));
}

struct InfoSection {
  std::string_view title;
  void (*write)(const InfoSource& source, InfoText& out);
};
constexpr InfoSection kInfoSections[] = {
    {"Server", &InfoServer},
    {"Clients", &InfoClients},
    {"Memory", &InfoMemory},
    {"Persistence", &InfoPersistence},
    {"Stats", &InfoStats},
    {"Replication", &InfoReplication},
    {"Commandstats", &InfoCommandStats},
    {"Errorstats", &InfoErrorStats},
    {"Keyspace", &InfoKeyspace},
};

bool WantsSection(const Call& call, std::string_view title) {
  const bool is_default = title != "Commandstats";
  for (size_t i = 1; i < call.size(); ++i) {
    if (call.Is(i, title) || call.Is(i, "all") || call.Is(i, "everything") ||
        (is_default && call.Is(i, "default"))) {
      return true;
    }
  }
  return is_default && call.size() == 1;
}

void FinishInfo(Call& call, std::optional<KeyCount> count) {
  const InfoSource source{call.session().facts(), count};
  InfoText out;
  for (const InfoSection& section : kInfoSections) {
    if (!WantsSection(call, section.title)) continue;
    out.Section(section.title);
    section.write(source, out);
  }
  call.reply().Text(out.text());
  call.Finish();
}

// It needs no token, so it tells no more than HELLO and SENTINEL do.
void FinishSentinelInfo(Call& call) {
  const SentinelOptions& options = call.facts().sentinel.options;
  InfoText out;
  if (WantsSection(call, "Server")) {
    out.Section("Server");
    out.Field("redis_version", "7.0.15");
    out.Field("redis_mode", "sentinel");
    out.Field("tcp_port", options.port);
  }
  if (WantsSection(call, "Sentinel")) {
    const std::optional<Master> master = MasterFor(call.session());
    out.Section("Sentinel");
    out.Field("sentinel_masters", master ? 1 : 0);
    if (master) {
      out.Field("master0",
                absl::StrCat("name=", options.name, ",status=ok,address=",
                             master->address.Text(), ",slaves=0,sentinels=",
                             OtherSentinelsFor(call.session()).size() + 1));
    }
  }
  call.reply().Text(out.text());
  call.Finish();
}

void RunInfo(Call& call) {
  if (call.session().sentinel_client.is_on_sentinel_port) {
    FinishSentinelInfo(call);
  } else if (WantsSection(call, "Memory") || WantsSection(call, "Keyspace")) {
    CountCluster(call, &FinishInfo);
  } else {
    FinishInfo(call, std::nullopt);
  }
}

constexpr Command kInfo[] = {
    {"info", -1, kExclusive, kNoKeys, "server",
     "Tells about the gateway and the cluster", &RunInfo},
};

}  // namespace

void CountCluster(Call& call, void (*finish)(Call&, std::optional<KeyCount>)) {
  WHALE_CHECK(call.draft() == nullptr);
  if (absl::ToUnixSeconds(absl::Now()) < call.facts().count_pauses_until_s) {
    return finish(call, std::nullopt);
  }
  call.KeepArguments();
  WalkKeys(call.session().database()->cluster(), {.mode = ListMode::kEstimate},
           [&call, finish, sum = KeyCount()](const auto& page) mutable {
             if (absl::IsUnavailable(AsReadFailure(page.status()))) {
               call.facts().count_pauses_until_s =
                   absl::ToUnixSeconds(absl::Now()) + kCountPauseSeconds;
             }
             if (!page.ok()) {
               finish(call, std::nullopt);
               return false;
             }
             sum.keys += page->count->keys;
             sum.expiring_keys += page->count->expiring_keys;
             sum.live_bytes += page->count->live_bytes;
             sum.capacity_bytes += page->count->capacity_bytes;
             if (!page->cursor.empty()) return true;
             call.facts().eviction.capacity_bytes = sum.capacity_bytes;
             finish(call, sum);
             return false;
           });
}

std::span<const Command> InfoCommands() { return kInfo; }

}  // namespace whale::gateway
