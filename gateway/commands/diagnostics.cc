// Commands that show who causes a load: CLIENT LIST and SLOWLOG.
#include <optional>
#include <string>
#include <utility>

#include "gateway/protocol/command.h"
#include "gateway/protocol/numbers.h"
#include "gateway/session/session.h"

namespace whale::gateway {
namespace {

// No server checks these commands. Returns false with the call finished.
bool MaySeeOthers(Call& call) {
  if (call.session().host().HasValidToken()) return true;
  call.FinishWithError(
      "NOPERM the token is no longer known to be valid; AUTH again");
  return false;
}

void ReplySlowCommands(Call& call) {
  const std::optional<int64_t> count =
      call.size() == 3 ? ParseInteger(call[2]) : 10;
  Reply& reply = call.reply();
  if (!count || *count < -1) {
    return reply.Error("ERR count should be greater than or equal to -1");
  }
  auto items = call.facts().slow_log.Items();
  if (*count >= 0 && *count < std::ssize(items)) items.resize(*count);
  reply.Array(items.size());
  for (const SlowLog::Item& item : items) {
    reply.Array(6);
    reply.Integer(item.id);
    reply.Integer(item.unix_s);
    reply.Integer(item.duration_us);
    reply.Array(item.words.size());
    for (const std::string& word : item.words) reply.Bulk(word);
    reply.Bulk(item.address);
    reply.Bulk(item.client_name);
  }
}

void RunSlowLog(Call& call) {
  if (!MaySeeOthers(call)) return;
  if (call.Is(1, "get") && call.size() <= 3) {
    ReplySlowCommands(call);
  } else if (call.Is(1, "len") && call.size() == 2) {
    call.reply().Integer(std::ssize(call.facts().slow_log.Items()));
  } else if (call.Is(1, "reset") && call.size() == 2) {
    call.facts().slow_log.Reset();
    call.reply().Ok();
  } else {
    call.reply().Error(
        "ERR unknown subcommand or wrong number of arguments. Try SLOWLOG GET "
        "[count], LEN or RESET.");
  }
  call.Finish();
}

constexpr Command kDiagnostics[] = {
    {"slowlog", -2, kExclusive, kNoKeys, "server",
     "Shows the latest slow commands", &RunSlowLog},
};

}  // namespace

void RunClientList(Call& call) {
  if (call.session().database() == nullptr)
    return call.FinishWithError(kNoAuth);
  if (call.draft() != nullptr) {
    return call.FinishWithError("ERR Command not allowed inside a transaction");
  }
  if (call.size() > 2 &&
      !(call.size() == 4 && call.Is(2, "type") && call.Is(3, "normal"))) {
    return call.FinishWithError(
        "ERR CLIENT LIST has no filter but TYPE normal");
  }
  // Alone, because the reply may be large.
  if (!MaySeeOthers(call) || !call.session().RunAlone(call)) return;
  call.session().host().ListClients([&call](const std::string& lines) {
    call.reply().Text(lines);
    call.Finish();
  });
}

std::span<const Command> DiagnosticCommands() { return kDiagnostics; }

}  // namespace whale::gateway
