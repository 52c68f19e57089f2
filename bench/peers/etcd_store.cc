#include "bench/peers/etcd_store.h"

#include <grpcpp/grpcpp.h>

#include <chrono>
#include <thread>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "proto/etcd.grpc.pb.h"

namespace whale::bench::peers {
namespace {

constexpr auto kTimeout = std::chrono::seconds(10);
constexpr int kMaxReadTries = 3;

absl::Status FromGrpc(const char* what, const grpc::Status& status) {
  if (status.ok()) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat(what, ": ", status.error_message()));
}

class EtcdStore final : public ycsb::Store {
 public:
  EtcdStore(std::shared_ptr<grpc::Channel> channel, const std::string& prefix)
      : kv_(etcdserverpb::KV::NewStub(channel)), range_end_(prefix) {
    WHALE_CHECK(prefix.ends_with('/'));
    ++range_end_.back();
  }
  ~EtcdStore() override {
    queue_.Shutdown();
    void* tag;
    bool ok;
    while (queue_.Next(&tag, &ok)) delete static_cast<Call*>(tag);
  }

  void Read(std::string_view key, ReadDone done) override {
    etcdserverpb::RangeRequest request;
    request.set_key(std::string(key));
    Fetch(std::move(request),
          [done = std::move(done)](
              const grpc::Status& status,
              etcdserverpb::RangeResponse& response) mutable {
            if (!status.ok()) return done(FromGrpc("Range", status));
            if (response.kvs().empty())
              return done(absl::NotFoundError("no such key"));
            done(std::move(*response.mutable_kvs(0)->mutable_value()));
          });
  }
  void Write(std::string_view key, std::string_view value,
             WriteDone done) override {
    auto* call = new Put(std::move(done));
    etcdserverpb::PutRequest request;
    request.set_key(std::string(key));
    request.set_value(std::string(value));
    call->reader = kv_->AsyncPut(&call->context, request, &queue_);
    call->reader->Finish(&call->response, &call->status, call);
  }
  void Scan(std::string_view start, uint64_t count, ScanDone done) override {
    etcdserverpb::RangeRequest request;
    request.set_key(std::string(start));
    request.set_range_end(range_end_);
    request.set_limit(static_cast<int64_t>(count));
    Fetch(
        std::move(request), [done = std::move(done)](
                                const grpc::Status& status,
                                etcdserverpb::RangeResponse& response) mutable {
          if (!status.ok()) return done(FromGrpc("Range", status));
          std::vector<ycsb::Record> records;
          records.reserve(response.kvs_size());
          for (etcdserverpb::KeyValue& kv : *response.mutable_kvs()) {
            records.push_back(
                {std::move(*kv.mutable_key()), std::move(*kv.mutable_value())});
          }
          done(std::move(records));
        });
  }

  size_t Poll(int64_t wait_ns) override {
    size_t ran = 0;
    // gRPC rounds a deadline up to milliseconds. With a rate, the next
    // operation would then start late, and etcd would be charged for that.
    const auto wait =
        std::chrono::nanoseconds(wait_ns) - std::chrono::milliseconds(1);
    auto until = wait.count() > 0 ? std::chrono::system_clock::now() + wait
                                  : std::chrono::system_clock::time_point();
    void* tag;
    bool ok;
    while (queue_.AsyncNext(&tag, &ok, until) ==
           grpc::CompletionQueue::GOT_EVENT) {
      const std::unique_ptr<Call> call(static_cast<Call*>(tag));
      call->Done();
      ++ran;
      until = std::chrono::system_clock::time_point();  // what else is there
    }
    if (ran == 0) std::this_thread::yield();  // etcd may need this core
    return ran;
  }

 private:
  // Deletes itself when it is done.
  struct Call {
    Call() {
      context.set_deadline(std::chrono::system_clock::now() + kTimeout);
    }
    virtual ~Call() = default;
    virtual void Done() = 0;
    grpc::ClientContext context;
    grpc::Status status;
  };
  struct Put final : Call {
    explicit Put(WriteDone d) : done(std::move(d)) {}
    void Done() override { done(FromGrpc("Put", status)); }
    WriteDone done;
    etcdserverpb::PutResponse response;
    std::unique_ptr<grpc::ClientAsyncResponseReader<etcdserverpb::PutResponse>>
        reader;
  };
  using RangeDone = absl::AnyInvocable<void(const grpc::Status&,
                                            etcdserverpb::RangeResponse&)>;
  struct Range final : Call {
    // etcd refuses the reads that wait while its leader changes. Its own client
    // repeats them.
    void Done() override {
      if (status.error_code() == grpc::UNAVAILABLE && tries < kMaxReadTries) {
        return store->Fetch(std::move(request), std::move(done), tries + 1);
      }
      done(status, response);
    }
    EtcdStore* store = nullptr;
    int tries = 0;
    etcdserverpb::RangeRequest request;
    RangeDone done;
    etcdserverpb::RangeResponse response;
    std::unique_ptr<
        grpc::ClientAsyncResponseReader<etcdserverpb::RangeResponse>>
        reader;
  };

  void Fetch(etcdserverpb::RangeRequest request, RangeDone done,
             int tries = 1) {
    auto* call = new Range();
    call->store = this;
    call->tries = tries;
    call->request = std::move(request);
    call->done = std::move(done);
    call->reader = kv_->AsyncRange(&call->context, call->request, &queue_);
    call->reader->Finish(&call->response, &call->status, call);
  }

  std::unique_ptr<etcdserverpb::KV::Stub> kv_;
  std::string range_end_;  // the first key after the prefix
  grpc::CompletionQueue queue_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ycsb::Store>> OpenEtcdStore(
    const std::string& address, const std::string& prefix) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // Else the channels of all threads would share one connection.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  auto channel = grpc::CreateCustomChannel(
      address, grpc::InsecureChannelCredentials(), arguments);
  if (!channel->WaitForConnected(std::chrono::system_clock::now() + kTimeout)) {
    return absl::UnavailableError("no etcd at " + address);
  }
  return std::make_unique<EtcdStore>(std::move(channel), prefix);
}

}  // namespace whale::bench::peers
