#include "control/coordinator/control_service.h"

#include <map>
#include <mutex>
#include <optional>
#include <utility>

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
  void Begin(grpc::CallbackServerContext* context) {
    self_ = shared_from_this();
    context_ = context;
    const grpc::Status status = front_->Admit(context, Role::kServer, &loop_);
    if (!status.ok()) return Close(status);
    StartRead(&report_);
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
  // A revoked token gets no further ticket key, and its stream ends then. Until
  // then the stream stays, since a server's file may change later than the
  // coordinator's. REQUIRES: mutex_ is held, and the stream is not closing.
  bool MayReceive(const proto::Directive& directive) {
    const auto& keys = directive.ticket_keys().keys();
    if (access_.ok() && !keys.empty() && keys.rbegin()->number() != key_) {
      key_ = keys.rbegin()->number();
      access_ = front_->guard.Check(*context_, Role::kServer);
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
  const grpc::CallbackServerContext* context_ = nullptr;  // until Finish

  // Used by the chain of reads only.
  proto::ServerReport report_;
  std::optional<ProcessKey> process_;

  std::mutex mutex_;
  uint32_t key_ = 0;      // the newest one sent; guarded by mutex_
  grpc::Status access_;   // guarded by mutex_
  bool writing_ = false;  // guarded by mutex_
  bool broken_ = false;   // guarded by mutex_
  bool closing_ = false;  // guarded by mutex_
  grpc::Status status_;   // set when closing_ is
  std::optional<proto::Directive> waiting_;  // guarded by mutex_
  proto::Directive directive_;               // of the write under way
};

ControlService::ControlService(const Front* front)
    : front_(front), streams_(std::make_shared<Streams>()) {}

grpc::ServerBidiReactor<proto::ServerReport, proto::Directive>*
ControlService::Attach(grpc::CallbackServerContext* context) {
  auto stream = std::make_shared<AttachStream>(front_, streams_);
  stream->Begin(context);
  return stream.get();
}

grpc::ServerUnaryReactor* ControlService::FindLeader(
    grpc::CallbackServerContext* context, const proto::LeaderRequest*,
    proto::LeaderReply* response) {
  return front_->SayIfLeader(context, /*is_complaint=*/true, response);
}

void ControlService::Send(const SendDirective& directive) {
  const auto stream = streams_->Find({directive.server, directive.incarnation});
  if (stream != nullptr) stream->Push(directive.directive);
}

}  // namespace whale::control
