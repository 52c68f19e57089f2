#include "control/coordinator/standard_services.h"

#include <grpcpp/impl/codegen/proto_utils.h>

#include <optional>
#include <string>
#include <utility>

#include "control/coordinator/reflection.h"
#include "proto/health.pb.h"

namespace whale::control {
namespace {

using grpc::health::v1::HealthCheckResponse;

template <typename Message>
bool ParseBuffer(grpc::ByteBuffer* buffer, Message* message) {
  return grpc::SerializationTraits<Message>::Deserialize(buffer, message).ok();
}

grpc::ByteBuffer BufferOf(const google::protobuf::Message& message) {
  const grpc::Slice slice(message.SerializeAsString());
  return {&slice, 1};
}

grpc::Status Unreadable() {
  return {grpc::StatusCode::INVALID_ARGUMENT,
          "the request is missing, or is not of this call's type"};
}

class RefusedCall final : public grpc::ServerGenericBidiReactor {
 public:
  explicit RefusedCall(const grpc::Status& status) { Finish(status); }
  void OnDone() override { delete this; }
};

// Reads a request, writes the reply, and reads again.
class ReflectionCall final : public grpc::ServerGenericBidiReactor {
 public:
  ReflectionCall() { StartRead(&buffer_); }

  void OnReadDone(bool ok) override {
    if (!ok) return Finish(grpc::Status::OK);
    grpc::reflection::v1alpha::ServerReflectionRequest request;
    if (!ParseBuffer(&buffer_, &request)) return Finish(Unreadable());
    buffer_ = BufferOf(Reflect(request));
    StartWrite(&buffer_);
  }
  void OnWriteDone(bool ok) override {
    if (!ok) return Finish(grpc::Status::CANCELLED);
    buffer_.Clear();
    StartRead(&buffer_);
  }
  void OnDone() override { delete this; }

 private:
  grpc::ByteBuffer buffer_;
};

}  // namespace

// Check or Watch. At most one read or write is under way, and the call ends
// only when none is.
class StandardServices::HealthCall final
    : public grpc::ServerGenericBidiReactor,
      public std::enable_shared_from_this<HealthCall> {
 public:
  HealthCall(StandardServices* services, bool watches)
      : services_(services), watches_(watches) {}

  // The call owns itself until gRPC is done with it.
  void Begin() {
    self_ = shared_from_this();
    StartRead(&buffer_);
  }

  // Writes the status if it is news, or ends a call that was canceled.
  void Continue() {
    std::unique_lock lock(mutex_);
    if (is_busy_) return;
    const HealthCheckResponse response = Response();
    if (!is_canceled_ && told_ == response.status()) return;
    is_busy_ = true;
    const bool ends = is_canceled_;
    told_ = response.status();
    lock.unlock();
    if (ends) return Finish(grpc::Status::CANCELLED);
    buffer_ = BufferOf(response);
    StartWrite(&buffer_);
  }

  void OnReadDone(bool ok) override {
    grpc::health::v1::HealthCheckRequest request;
    if (!ok || !ParseBuffer(&buffer_, &request)) return Finish(Unreadable());
    is_known_ = request.service().empty() || IsServedService(request.service());
    if (watches_) {
      {
        const std::lock_guard lock(services_->mutex_);
        services_->watches_.insert(self_);
      }
      OnWriteDone(true);
    } else if (is_known_) {
      buffer_ = BufferOf(Response());
      StartWriteAndFinish(&buffer_, {}, grpc::Status::OK);
    } else {
      Finish({grpc::StatusCode::NOT_FOUND, "there is no such service"});
    }
  }
  void OnWriteDone(bool ok) override {
    if (!watches_) return;
    {
      const std::lock_guard lock(mutex_);
      is_busy_ = false;
      is_canceled_ |= !ok;
    }
    Continue();
  }
  void OnCancel() override {
    {
      const std::lock_guard lock(mutex_);
      is_canceled_ = true;
    }
    Continue();
  }
  void OnDone() override {
    const std::shared_ptr<HealthCall> self = std::move(self_);
    const std::lock_guard lock(services_->mutex_);
    services_->watches_.erase(self);
  }

 private:
  HealthCheckResponse Response() const {
    HealthCheckResponse response;
    response.set_status(services_->serving()
                            ? HealthCheckResponse::SERVING
                            : HealthCheckResponse::NOT_SERVING);
    if (!is_known_) response.set_status(HealthCheckResponse::SERVICE_UNKNOWN);
    return response;
  }

  StandardServices* const services_;
  const bool watches_;
  std::shared_ptr<HealthCall> self_;
  grpc::ByteBuffer buffer_;  // of the read or write under way
  bool is_known_ = false;    // the service; constant once the request is read

  std::mutex mutex_;
  bool is_busy_ = true;       // reads, writes or has ended; guarded by mutex_
  bool is_canceled_ = false;  // guarded by mutex_
  std::optional<HealthCheckResponse::ServingStatus> told_;  // guarded by mutex_
};

bool StandardServices::serving() const {
  const std::lock_guard lock(mutex_);
  return serving_;
}

void StandardServices::SetServing(bool serving) {
  std::unique_lock lock(mutex_);
  serving_ = serving;
  const std::set<std::shared_ptr<HealthCall>> watches = watches_;
  lock.unlock();
  for (const auto& watch : watches) watch->Continue();
}

grpc::ServerGenericBidiReactor* StandardServices::CreateReactor(
    grpc::GenericCallbackServerContext* context) {
  const std::string& method = context->method();
  const bool watches = method == "/grpc.health.v1.Health/Watch";
  const bool reflects =
      method == "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo" ||
      method ==
          "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo";
  if (!watches && !reflects && method != "/grpc.health.v1.Health/Check") {
    return new RefusedCall({grpc::StatusCode::UNIMPLEMENTED,
                            "this coordinator's release has no such call"});
  }
  const grpc::Status status = guard_->Check(*context, Role::kReadOnly);
  if (!status.ok()) return new RefusedCall(status);
  if (reflects) return new ReflectionCall();
  const auto call = std::make_shared<HealthCall>(this, watches);
  call->Begin();
  return call.get();
}

}  // namespace whale::control
