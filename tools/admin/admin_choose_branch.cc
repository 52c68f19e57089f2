// whale admin choose-branch: continues a shard whose history has forked.
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "control/core/state/options.h"
#include "tools/admin/admin_common.h"
#include "tools/base/output.h"
#include "tools/options/value_parse.h"

namespace whale::tools {
namespace {

struct BranchFlags {
  AdminFlags admin;
  std::string shard;
  std::string server;
  bool confirm = false;
  bool json = false;
};

absl::Status ChooseBranch(const BranchFlags& flags) {
  const auto shard = ParseCount(flags.shard, 0, control::kMaxShards - 1);
  const auto server = ParseCount(flags.server, 1, control::kMaxServers);
  if (!shard.ok() || !server.ok()) {
    return absl::InvalidArgumentError(
        shard.ok() ? absl::StrCat("SERVER: ", server.status().message())
                   : absl::StrCat("SHARD: ", shard.status().message()));
  }
  proto::ChooseBranchRequest request;
  request.set_shard(static_cast<uint32_t>(*shard));
  request.set_server_id(static_cast<uint32_t>(*server));
  request.set_confirm(flags.confirm);
  WHALE_ASSIGN_OR_RETURN(const auto client, OpenForChange(flags.admin));
  WHALE_ASSIGN_OR_RETURN(
      const proto::AdminReply reply,
      client->Call<control::admin::ChooseBranch>(request, flags.admin.timeout));
  const nlohmann::ordered_json json = {{"shard", *shard},
                                       {"server", *server},
                                       {"stored", flags.confirm},
                                       {"message", reply.message()}};
  Print((flags.json ? json.dump() : reply.message()) + "\n");
  return absl::OkStatus();
}

}  // namespace

void RegisterChooseBranch(Program& program) {
  Command& command = program.Add(
      "admin choose-branch", "Continues a forked shard with one branch",
      "A shard stops if an old copy of the store or of pools has given it two "
      "histories. whale status lists them. If the shard serves beside a kept "
      "pool, name one of its members to release that pool. Without --confirm, "
      "the command only "
      "says what would be lost.");
  auto flags = std::make_shared<BranchFlags>();
  Options& options = command.options;
  AddAdminFlags(&options, &flags->admin);
  options.AddFlag("confirm", &flags->confirm,
                  "discard the other branches or kept pools, permanently");
  options.AddFlag("json", &flags->json, "print JSON");
  options.AddArgument("SHARD", &flags->shard, "number");
  options.AddArgument("SERVER", &flags->server,
                      "one that holds the branch to keep");
  command.run = [flags] {
    const absl::Status status = ChooseBranch(*flags);
    return status.ok() ? kExitOk : PrintRefusal(status);
  };
}

}  // namespace whale::tools
