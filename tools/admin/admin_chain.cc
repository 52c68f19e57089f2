// whale admin set-chain: fixes the order of a shard's members.
#include <cstdint>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "common/printable.h"
#include "control/rpc/cluster_client.h"
#include "tools/admin/admin_common.h"
#include "tools/base/output.h"
#include "tools/options/program.h"

namespace whale::tools {
namespace {

struct ChainFlags {
  AdminFlags common;
  uint64_t if_epoch = 0;
  std::string shard;
  std::string servers;
};

absl::Status FillChainRequest(const ChainFlags& flags,
                              proto::SetChainRequest* request) {
  const auto shard = ParseCount(flags.shard, 0, UINT32_MAX);
  if (!shard.ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat("SHARD: ", shard.status().message()));
  }
  request->set_shard(static_cast<uint32_t>(*shard));
  request->set_if_epoch(flags.if_epoch);
  if (flags.servers == "auto") return absl::OkStatus();
  for (const absl::string_view word : absl::StrSplit(flags.servers, ',')) {
    const auto server = ParseCount(std::string(word), 1, UINT32_MAX);
    if (!server.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("SERVERS must be ids such as 1,3,2, or auto, not '",
                       PrintableLine(flags.servers), "'"));
    }
    request->add_servers(static_cast<uint32_t>(*server));
  }
  return absl::OkStatus();
}

int RunSetChain(const ChainFlags& flags) {
  proto::CheckPlanRequest plan;
  const absl::Status filled = FillChainRequest(flags, plan.mutable_set_chain());
  if (!filled.ok()) return PrintError(filled);
  const AdminFlags& common = flags.common;
  const auto client = OpenForChange(common);
  if (!client.ok()) return PrintError(client.status());
  WarnOfUnusedWaitFlags(common);
  const auto reply = (*client)->Call<control::admin::SetChain>(plan.set_chain(),
                                                               common.timeout);
  return FinishRequest(reply, plan, common, **client);
}

}  // namespace

void RegisterSetChain(Program& program) {
  Command& command = program.Add(
      "admin set-chain", "Fixes the order of a shard's replicas",
      "The first server is the primary, and the next ones are mirrors. The "
      "last one forwards nothing, so put the slowest link there. The order is "
      "restored after each failure, until it is set to auto. Writes pause "
      "while a new mirror gets the values that it is missing.");
  auto flags = std::make_shared<ChainFlags>();
  Options& options = command.options;
  AddAdminFlags(&options, &flags->common);
  AddWaitFlags(&options, &flags->common);
  AddIfEpoch(&options, &flags->if_epoch);
  options.AddArgument("SHARD", &flags->shard, "number");
  options.AddArgument("SERVERS", &flags->servers,
                      "all that hold it, such as 1,3,2; or auto: the "
                      "coordinator chooses");
  command.run = [flags] { return RunSetChain(*flags); };
}

}  // namespace whale::tools
