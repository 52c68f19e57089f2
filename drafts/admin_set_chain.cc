// whale admin set-chain: fixes the order of a shard's members.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "control/rpc/cluster_client.h"
#include "tools/options/cluster_flags.h"
#include "tools/output.h"
#include "tools/program.h"

namespace whale::tools {
namespace {

struct ChainFlags {
  std::vector<std::string> cluster = {"127.0.0.1:7400"};
  absl::Duration timeout = absl::Seconds(30);
  SecurityFlags security;
  std::string shard;
  std::string servers;
  uint64_t if_epoch = 0;
  bool wait = false;
  bool json = false;
};

absl::StatusOr<proto::SetChainRequest> ChainRequestOf(const ChainFlags& flags) {
  proto::SetChainRequest request;
  uint32_t number = 0;
  if (!absl::SimpleAtoi(flags.shard, &number)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "SHARD must be a number, not '", PrintableLine(flags.shard), "'"));
  }
  request.set_shard(number);
  request.set_if_epoch(flags.if_epoch);
  if (flags.servers == "auto") return request;
  for (const absl::string_view word : absl::StrSplit(flags.servers, ',')) {
    if (!absl::SimpleAtoi(word, &number)) {
      return absl::InvalidArgumentError(
          absl::StrCat("SERVERS must be ids such as 1,3,2, or auto, not '",
                       PrintableLine(flags.servers), "'"));
    }
    request.add_servers(number);
  }
  return request;
}

absl::Status WaitForChain(const proto::SetChainRequest& request,
                          absl::Duration timeout,
                          control::ClusterClient& client) {
  const absl::Time deadline = absl::Now() + timeout;
  const auto shard = static_cast<int>(request.shard());
  std::string state = "the coordinator does not know it yet";
  while (absl::Now() < deadline) {
    WHALE_ASSIGN_OR_RETURN(const proto::ClusterStatus status,
                           client.GetStatus(timeout));
    if (shard < status.map().shards_size()) {
      const proto::ShardEntry& entry = status.map().shards(shard);
      if (entry.active() &&
          std::ranges::equal(entry.members(), request.servers())) {
        return absl::OkStatus();
      }
      state = entry.active() ? absl::StrCat("its members are ",
                                            absl::StrJoin(entry.members(), ","))
                             : entry.why_not();
    }
    absl::SleepFor(absl::Milliseconds(100));
  }
  return absl::DeadlineExceededError(absl::StrCat(
      "the order is stored, but shard ", shard, " does not have it yet: ",
      state, ". It changes once all its replicas serve"));
}

absl::Status SetChainOrder(const ChainFlags& flags) {
  WHALE_ASSIGN_OR_RETURN(const proto::SetChainRequest request,
                         ChainRequestOf(flags));
  WHALE_ASSIGN_OR_RETURN(const auto client,
                         OpenCoordinators(flags.cluster, flags.security));
  const auto reply = client->SetChain(request, flags.timeout);
  if (absl::IsUnimplemented(reply.status())) {
    return absl::UnimplementedError(
        "the coordinator's release cannot fix a chain: upgrade the "
        "coordinators");
  }
  WHALE_RETURN_IF_ERROR(reply.status());
  if (flags.wait && !request.servers().empty()) {
    WHALE_RETURN_IF_ERROR(WaitForChain(request, flags.timeout, *client));
  }
  Print((flags.json ? nlohmann::json{{"message", reply->message()}}.dump()
                    : reply->message()) +
        "\n");
  return FlushOutput();
}

}  // namespace

void RegisterSetChain(Program& program) {
  Command& command = program.Add(
      "admin set-chain", "Fixes the order of a shard's replicas",
      "The first server is the primary, the next ones are mirrors, and the "
      "last "
      "one forwards nothing: put the slowest link there. The order holds again "
      "after each failure, until it is set to auto. Writes pause while a new "
      "mirror gets the values that it is missing.");
  auto flags = std::make_shared<ChainFlags>();
  Options& options = command.options;
  AddCoordinatorsFlag(&options, &flags->cluster);
  options.AddDuration("timeout", &flags->timeout,
                      "time to wait for each reply, and for --wait");
  AddSecurityFlags(&options, &flags->security);
  options.AddCount("if-epoch", &flags->if_epoch,
                   "only if the shard is in this epoch; 0: in any");
  options.AddFlag("wait", &flags->wait, "return when the shard has the order");
  options.AddFlag("json", &flags->json, "print JSON");
  options.AddArgument("SHARD", &flags->shard, "number of the shard");
  options.AddArgument("SERVERS", &flags->servers,
                      "all that hold it, such as 1,3,2; or auto: the "
                      "coordinator chooses");
  command.run = [flags] {
    const absl::Status status = SetChainOrder(*flags);
    return status.ok() ? kExitOk : PrintError(WithCure(status));
  };
}

}  // namespace whale::tools
