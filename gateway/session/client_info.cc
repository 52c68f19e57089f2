#include "gateway/session/client_info.h"

#include "absl/strings/str_cat.h"
#include "gateway/protocol/command.h"

namespace whale::gateway {
namespace {

// What changes while a command runs.
struct Activity {
  int64_t idle_ns = 0;
  const char* flags = "x";
  int64_t queued = -1;  // by MULTI
  size_t input_bytes = 0;
  size_t reply_bytes = 0;
  size_t total_bytes = 0;
  std::string_view command = "client";
};

Activity ActivityOf(Session& session) {
  return {.idle_ns = session.stats().now_ns() - session.usage().active_ns,
          .flags = session.is_ending()                           ? "c"
                   : session.transaction().is_queuing()          ? "x"
                   : session.sentinel_client.subscriptions() > 0 ? "P"
                                                                 : "N",
          .queued = session.transaction().is_queuing()
                        ? std::ssize(session.transaction().queue())
                        : -1,
          .input_bytes = session.parser().buffer_bytes(),
          .reply_bytes = session.replies().held_bytes(),
          .total_bytes = session.held_bytes(),
          .command = session.usage().last_command == nullptr
                         ? "NULL"
                         : session.usage().last_command->name};
}

// redis-py requires all these numbers, also those that have no meaning here.
std::string RedisFields(Session& session, int database,
                        const Activity& activity) {
  constexpr int64_t kSecondNs = 1'000'000'000;
  return absl::StrCat(
      "id=", session.id(), " addr=", session.address(), " name=", session.name,
      " age=",
      (session.stats().now_ns() - session.usage().connected_ns) / kSecondNs,
      " idle=", activity.idle_ns / kSecondNs, " flags=", activity.flags,
      " db=", database, " sub=", session.sentinel_client.channels.size(),
      " psub=", session.sentinel_client.patterns.size(),
      " multi=", activity.queued, " qbuf=", activity.input_bytes,
      " qbuf-free=0 argv-mem=0 obl=0 oll=0 omem=", activity.reply_bytes,
      " tot-mem=", activity.total_bytes, " cmd=", std::string(activity.command),
      " resp=", session.protocol_version);
}

}  // namespace

std::string DescribeClient(Session& session) {
  return absl::StrCat(
      RedisFields(session, session.selected(), ActivityOf(session)),
      " tot-cmds=", session.usage().commands,
      " running=", session.replies().running(), "\n");
}

// Without the last fields of DescribeClient, because go-redis fails on those
// that Redis 7.0 does not have. A draft may run on the side thread, while the
// worker changes the activity.
std::string DescribeOwnClient(Session& session, const Call& call) {
  return RedisFields(
             session, call.database(),
             call.draft() != nullptr ? Activity() : ActivityOf(session)) +
         "\n";
}

}  // namespace whale::gateway
