// Admits calls to a coordinator: checks the caller's role, and finds the loop
// or names the leader. Included only by files that use gRPC.
#ifndef WHALE_CONTROL_COORDINATOR_RPC_FRONT_H_
#define WHALE_CONTROL_COORDINATOR_RPC_FRONT_H_

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "control/coordinator/coordinator_loop.h"
#include "control/coordinator/rpc_server.h"
#include "control/coordinator/token_agreement.h"
#include "control/rpc/channel.h"
#include "control/rpc/credentials.h"
#include "control/rpc/self_probe.h"
#include "proto/refusal.h"

namespace whale::control {

// The loop that works on calls while this coordinator leads; otherwise the
// address of the leader.
class Desk {
 public:
  void Set(std::shared_ptr<CoordinatorLoop> loop, std::string leader,
           std::string trouble) {
    const std::lock_guard lock(mutex_);
    loop_ = std::move(loop);
    leader_ = std::move(leader);
    trouble_ = std::move(trouble);
  }
  std::shared_ptr<CoordinatorLoop> loop() const {
    const std::lock_guard lock(mutex_);
    return loop_;
  }
  // `own`: what this coordinator's tokens say about the caller.
  grpc::Status Redirect(grpc::CallbackServerContext* context,
                        const grpc::Status& own) const {
    const std::lock_guard lock(mutex_);
    if (!leader_.empty()) {
      context->AddTrailingMetadata(kLeaderHeader, leader_);
    } else if (own.error_code() == grpc::StatusCode::PERMISSION_DENIED) {
      context->AddTrailingMetadata(kWrongRoleHeader, own.error_message());
    } else if (!own.ok()) {
      context->AddTrailingMetadata(kUnknownTokenHeader, own.error_message());
    }
    std::string text =
        absl::StrCat("this coordinator stands by; ",
                     leader_.empty() ? "nobody leads yet" : leader_ + " leads");
    if (!own.ok()) {
      absl::StrAppend(&text, "; also, ", own.error_message());
    } else if (leader_.empty() && !trouble_.empty()) {
      absl::StrAppend(&text, ": ", trouble_);
    }
    return grpc::Status(grpc::StatusCode::UNAVAILABLE, text);
  }

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<CoordinatorLoop> loop_;  // guarded by mutex_
  std::string trouble_;                    // guarded by mutex_
  std::string leader_;                     // guarded by mutex_
};

// A call that has one reply.
struct UnaryCall {
  // Ends the call, and tells the caller the reason of an error.
  void Finish(const absl::Status& status) const {
    if (const proto::Refusal reason = proto::RefusalOf(status);
        reason != proto::REFUSAL_NONE) {
      context->AddTrailingMetadata(proto::kRefusalHeader,
                                   proto::Refusal_Name(reason));
    }
    reactor->Finish(grpc::Status(static_cast<grpc::StatusCode>(status.code()),
                                 std::string(status.message())));
  }

  grpc::CallbackServerContext* context;
  grpc::ServerUnaryReactor* reactor;
};

// Shared by all services.
struct Front {
  explicit Front(Guard the_guard) : guard(std::move(the_guard)) {}

  // Callers take a refusal as final. But a standby's host may have been down
  // while their token was added.
  bool IsForLeaderToJudge(const grpc::CallbackServerContext& context) const {
    if (guard.tokens() == nullptr || TokenOf(context).empty()) return false;
    const std::shared_ptr<CoordinatorLoop> loop = desk.loop();
    return loop == nullptr || !loop->Leads();
  }
  // Why a call that needs this role is not worked on; ok: `*loop` does.
  grpc::Status Admit(grpc::CallbackServerContext* context, Role needed,
                     std::shared_ptr<CoordinatorLoop>* loop) const {
    const grpc::Status status = guard.Check(*context, needed);
    if (!status.ok()) {
      return IsForLeaderToJudge(*context) ? desk.Redirect(context, status)
                                          : status;
    }
    *loop = desk.loop();
    if (*loop == nullptr) return desk.Redirect(context, status);
    return (*loop)->Hangs()
               ? grpc::Status(grpc::StatusCode::UNAVAILABLE, kLoopHangs)
               : grpc::Status::OK;
  }
  // Calls `work(loop, call)`, which finishes the call, if the caller may have
  // it.
  template <typename Work>
  grpc::ServerUnaryReactor* Handle(grpc::CallbackServerContext* context,
                                   Role needed, Work work) const {
    probe.NoteLoad();
    const UnaryCall call{context, context->DefaultReactor()};
    std::shared_ptr<CoordinatorLoop> loop;
    const grpc::Status status = Admit(context, needed, &loop);
    if (status.ok()) {
      work(*loop, call);
    } else {
      call.Finish(FromGrpc(status));
    }
    return call.reactor;
  }

  // Every coordinator replies to this itself, and at once.
  grpc::ServerUnaryReactor* SayIfLeader(grpc::CallbackServerContext* context,
                                        bool is_complaint,
                                        proto::LeaderReply* reply) const {
    const grpc::Status status =
        guard.Check(*context, is_complaint ? Role::kServer : Role::kReadOnly);
    const std::shared_ptr<CoordinatorLoop> loop = desk.loop();
    if (status.ok() && roster) *reply = roster();
    if (reply->has_access() &&
        guard.CheckToken(TokenOf(*context), Role::kServer).ok()) {
      reply->mutable_access()->set_tokens_digest(TokensDigest(guard.tokens()));
    }
    if (status.ok() && loop != nullptr && loop->Leads()) {
      reply->set_leader_term(loop->term());
      reply->set_leads(reply->leader_term() != 0);
    } else if (status.ok() && is_complaint && on_complaint) {
      on_complaint();
    }
    grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
    reactor->Finish(status);
    return reactor;
  }

  // These three are constant once the server listens.
  Guard guard;
  std::function<void()> on_complaint;
  RpcServer::Roster roster;
  Desk desk;
  mutable SelfProbe probe;
  // The calls of RotateKey that were admitted.
  mutable std::atomic<uint64_t> rotations_asked = 0;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_COORDINATOR_RPC_FRONT_H_
