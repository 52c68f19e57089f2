// Concurrent attempts of one gRPC call with one request and one reply. The
// destructor cancels those that are still under way.
//
// Thread-safety: none. Included only by .cc files that use gRPC.
#ifndef WHALE_CONTROL_STORE_ETCD_ATTEMPTS_H_
#define WHALE_CONTROL_STORE_ETCD_ATTEMPTS_H_

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <utility>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "google/protobuf/message_lite.h"

namespace whale::control {

class EtcdAttempts {
 public:
  struct Attempt {
    size_t endpoint = 0;
    absl::Time begin;
    grpc::ClientContext context;
    std::unique_ptr<grpc::GenericClientAsyncResponseReader> reader;
    grpc::ByteBuffer bytes;
    grpc::Status status;

    // How a stream ends after its reply does not matter.
    grpc::Status Parse(google::protobuf::MessageLite* reply) const {
      grpc::Slice all;
      if (bytes.DumpToSingleSlice(&all).ok() &&
          reply->ParseFromArray(all.begin(), static_cast<int>(all.size()))) {
        return {};
      }
      return status.ok() ? grpc::Status(grpc::StatusCode::UNAVAILABLE,
                                        "it ended the call without a reply")
                         : status;
    }
  };

  // `method`: such as "KV/Range". All attempts end by `deadline`.
  EtcdAttempts(const std::string& method,
               const google::protobuf::MessageLite& request,
               absl::Time deadline)
      : method_("/etcdserverpb." + method),
        request_(request.SerializeAsString()),
        deadline_(deadline) {}
  ~EtcdAttempts() {
    for (Attempt& attempt : attempts_) attempt.context.TryCancel();
    while (under_way_ > 0) Next(absl::InfiniteFuture());
    queue_.Shutdown();
    Next(absl::InfiniteFuture());
  }

  const Attempt* Start(size_t endpoint,
                       std::shared_ptr<grpc::Channel> channel) {
    Attempt& attempt = attempts_.emplace_back();
    attempt.endpoint = endpoint;
    attempt.begin = absl::Now();
    attempt.context.set_deadline(absl::ToChronoTime(deadline_));
    attempt.reader =
        grpc::GenericStub(std::move(channel))
            .PrepareUnaryCall(&attempt.context, method_,
                              grpc::ByteBuffer(&request_, 1), &queue_);
    attempt.reader->StartCall();
    attempt.reader->Finish(&attempt.bytes, &attempt.status, &attempt);
    ++under_way_;
    return &attempt;
  }

  // Returns the next attempt that ends; null: none does before `until`.
  const Attempt* Next(absl::Time until) {
    void* tag = nullptr;
    bool ok = false;
    if (queue_.AsyncNext(&tag, &ok, absl::ToChronoTime(until)) !=
        grpc::CompletionQueue::GOT_EVENT) {
      return nullptr;
    }
    --under_way_;
    return static_cast<const Attempt*>(tag);
  }

 private:
  const std::string method_;
  const grpc::Slice request_;
  const absl::Time deadline_;
  grpc::CompletionQueue queue_;
  std::deque<Attempt> attempts_;
  size_t under_way_ = 0;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_STORE_ETCD_ATTEMPTS_H_
