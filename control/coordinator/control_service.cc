#include "control/coordinator/control_service.h"

#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "control/rpc/channel.h"

namespace whale::control {

using ProcessKey = std::pair<ServerId, Incarnation>;

class AttachStream;

// The newest stream of each server process.
class Streams {
 public:
  void Add(const ProcessKey& process, std::shared_ptr<AttachStream> stream) {
    std::lock_guard lock(mutex_);
    streams_[process] = std::move(stream);
  }
  // False: it is not the newest any more.
  bool Remove(const ProcessKey& process, const AttachStream* stream) {
    std::lock_guard lock(mutex_);
    const auto it = streams_.find(process);
    if (it == streams_.end() || it->second.get() != stream) return false;
    streams_.erase(it);
    return true;
  }
  std::shared_ptr<AttachStream> Find(const ProcessKey& process) {
    std::lock_guard lock(mutex_);
    const auto it = streams_.find(process);
    return it == streams_.end() ? nullptr : it->second;
  }
  std::map<ProcessKey, std::shared_ptr<AttachStream>> All() {
    std::lock_guard lock(mutex_);
    return streams_;
  }

 private:
  std::mutex mutex_;
  std::map<ProcessKey, std::shared_ptr<AttachStream>> streams_;
};

// One Attach call. Reads form one chain (read, pass it to the loop, read
// again), and only that chain finishes the call; a write that is under way puts
// the finish off until it is done. So neither is ever started on a call that
// is over.
class AttachStream final
    : public grpc::ServerBidiReactor<proto::ServerReport, proto::Directive>,
      public std::enable_shared_from_this<AttachStream> {
 public:
  AttachStream(const Front* front, std::shared_ptr<Streams> streams)
      : front_(front), streams_(std::move(streams)) {}

  // The stream owns itself until gRPC is done with it.
  void Begin(grpc::CallbackServerContext* context, RefusedServers* refused) {
    self_ = shared_from_this();
    context_ = context;
    SetToken(TokenOf(*context));
    const grpc::Status status = front_->Admit(context, Role::kServer, &loop_);
    if (IsRefusal(status)) {
      refused->OnRefused(context->peer(), status.error_message());
    } else {
      refused->OnAdmitted(context->peer());
    }
    if (!status.ok()) return Close(status);
    StartRead(&report_);
  }

  void SetToken(std::string token) {
    std::lock_guard lock(mutex_);
    token_ = std::move(token);
  }
  bool HasValidToken() {
    std::lock_guard lock(mutex_);
    return front_->guard.CheckToken(token_, Role::kServer).ok();
  }

  void Push(const proto::Directive& directive) {
    {
      std::lock_guard lock(mutex_);
      if (closing_ || broken_ || !MayReceive(directive)) return;
      waiting_ = directive;
      if (writing_) return;
      TakeWaiting();
    }
    StartWrite(&directive_);
  }

  void OnReadDone(bool ok) override {
    if (!ok) return Close(grpc::Status::OK);
    if (const grpc::Status status = access(); !status.ok()) {
      return Close(status);
    }
    if (front_->desk.loop() != loop_) {
      return Close(grpc::Status(grpc::StatusCode::UNAVAILABLE,
                                "this coordinator does not lead any more"));
    }
    const ProcessKey process(ServerId(report_.server_id()),
                             Incarnation(report_.incarnation()));
    if (!process_) {
      process_ = process;
      // Before the stream is listed, so that no directive is written meanwhile.
      context_->AddInitialMetadata(kRegisteredHeader, "1");
      StartSendInitialMetadata();
      streams_->Add(process, self_);
    } else if (*process_ != process) {
      return Close(grpc::Status(
          grpc::StatusCode::INVALID_ARGUMENT,
          "a stream carries the reports of one server process only"));
    }
    if (loop_->Report(std::exchange(report_, {}))) front_->probe.NoteLoad();
    StartRead(&report_);
  }

  void OnWriteDone(bool ok) override {
    {
      std::unique_lock lock(mutex_);
      if (!ok) broken_ = true;
      if (closing_) {
        lock.unlock();
        Finish(status_);
        return;
      }
      if (broken_ || !waiting_) {
        writing_ = false;
        return;
      }
      TakeWaiting();
    }
    StartWrite(&directive_);
  }

  void OnDone() override { self_.reset(); }

 private:
  // A removed token does not get the key that an operator asks for, and its
  // stream ends then. Other keys end no stream: the removal may be a mistake,
  // and such a key may have been made before the core knew of it. REQUIRES:
  // mutex_ is held.
  bool MayReceive(const proto::Directive& directive) {
    const auto& keys = directive.ticket_keys().keys();
    if (access_.ok() && !keys.empty() && keys.rbegin()->number() != key_) {
      key_ = keys.rbegin()->number();
      const uint64_t asked = front_->rotations_asked;
      if (std::exchange(rotations_seen_, asked) != asked) {
        access_ = front_->guard.CheckToken(token_, Role::kServer);
      }
    }
    return access_.ok();
  }

  grpc::Status access() {
    std::lock_guard lock(mutex_);
    return access_;
  }

  void TakeWaiting() {
    directive_ = *std::move(waiting_);
    waiting_.reset();
    writing_ = true;
  }

  void Close(const grpc::Status& status) {
    if (process_ && streams_->Remove(*process_, this)) {
      loop_->Gone(process_->first, process_->second);
    }
    {
      std::lock_guard lock(mutex_);
      closing_ = true;
      status_ = status;
      if (writing_) return;
    }
    Finish(status);
  }

  const Front* const front_;
  std::shared_ptr<CoordinatorLoop> loop_;
  const std::shared_ptr<Streams> streams_;
  std::shared_ptr<AttachStream> self_;

  // Used by the chain of reads only.
  grpc::CallbackServerContext* context_ = nullptr;
  proto::ServerReport report_;
  std::optional<ProcessKey> process_;

  std::mutex mutex_;
  std::string token_;     // guarded by mutex_
  uint32_t key_ = 0;      // the newest one sent; guarded by mutex_
  grpc::Status access_;   // guarded by mutex_
  bool writing_ = false;  // guarded by mutex_
  bool broken_ = false;   // guarded by mutex_
  bool closing_ = false;  // guarded by mutex_
  grpc::Status status_;   // set when closing_ is
  std::optional<proto::Directive> waiting_;  // guarded by mutex_
  proto::Directive directive_;               // of the write under way
  // When `key_` was sent; guarded by mutex_.
  uint64_t rotations_seen_ = front_->rotations_asked;
};

ControlService::ControlService(const Front* front)
    : front_(front), streams_(std::make_shared<Streams>()) {}

grpc::ServerBidiReactor<proto::ServerReport, proto::Directive>*
ControlService::Attach(grpc::CallbackServerContext* context) {
  auto stream = std::make_shared<AttachStream>(front_, streams_);
  stream->Begin(context, &refused_);
  return stream.get();
}

grpc::ServerUnaryReactor* ControlService::FindLeader(
    grpc::CallbackServerContext* context, const proto::LeaderRequest*,
    proto::LeaderReply* response) {
  return front_->SayIfLeader(context, /*is_complaint=*/true, response);
}

grpc::ServerUnaryReactor* ControlService::ShowToken(
    grpc::CallbackServerContext* context,
    const proto::ShowTokenRequest* request, proto::ShowTokenReply*) {
  const grpc::Status status = front_->guard.Check(*context, Role::kServer);
  const auto stream = streams_->Find(
      {ServerId(request->server_id()), Incarnation(request->incarnation())});
  if (status.ok() && stream != nullptr) stream->SetToken(TokenOf(*context));
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  // A proxy may have passed the call to another coordinator than the stream.
  reactor->Finish(status.ok() && stream == nullptr
                      ? grpc::Status(grpc::StatusCode::NOT_FOUND,
                                     "that server has no stream here")
                      : status);
  return reactor;
}

std::set<uint32_t> ControlService::ServersWithRemovedTokens() const {
  std::set<uint32_t> servers;
  for (const auto& [process, stream] : streams_->All()) {
    if (!stream->HasValidToken()) servers.insert(process.first.value());
  }
  return servers;
}

void ControlService::AddAccess(proto::ClusterStatus* status) const {
  refused_.AddTo(status);
  const std::set<uint32_t> servers = ServersWithRemovedTokens();
  if (servers.empty()) return;
  status->mutable_removed_token_servers()->Add(servers.begin(), servers.end());
  status->add_warnings(absl::StrCat(
      "the token of server", servers.size() == 1 ? " " : "s ",
      absl::StrJoin(servers, ", "),
      " was removed from --tokens. While it is in use, no ticket ends, so all "
      "revocations wait; put a listed token into --token-file, or list this "
      "one "
      "again. To cut off a stolen host, run `whale admin rotate-key`"));
}

void ControlService::Send(const SendDirective& directive) {
  const auto stream = streams_->Find({directive.server, directive.incarnation});
  if (stream != nullptr) stream->Push(directive.directive);
}

}  // namespace whale::control
