#include "control/rpc/setup_exchange.h"

#include <grpcpp/grpcpp.h>

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/address.h"
#include "common/dial_target.h"
#include "common/name_cache.h"
#include "common/status_macros.h"
#include "control/rpc/channel.h"
#include "control/rpc/credentials.h"
#include "control/rpc/quiet_log.h"
#include "control/rpc/server_limits.h"
#include "proto/setup.grpc.pb.h"

namespace whale::control {
namespace {

using fabric::Exchange;
using proto::SetupFrame;

constexpr int kMostFrameBytes = 16 << 10;
// Set-up takes two messages of each side; who sends many more means no good.
constexpr int kMostMessagesOfACall = 8;
constexpr int kServerPingMs = 5000;
constexpr int kServerPingTimeoutMs = 3000;
constexpr int kLeastPingIntervalMs = 1000;

// One stream, whichever side opened it.
class SetupCall {
 public:
  virtual ~SetupCall() = default;
  virtual void Send(std::string message) = 0;
  virtual void End() = 0;
};

// Events that came, and the calls that are open. Shared with the streams, which
// may outlive the exchange by a moment.
class SetupInbox {
 public:
  void SetWake(std::function<void()> wake) {
    const std::lock_guard lock(mutex_);
    wake_ = std::move(wake);
  }
  // The exchange is gone: nobody is woken any more.
  void Shut() { SetWake(nullptr); }

  uint64_t Add(std::shared_ptr<SetupCall> call) {
    const std::lock_guard lock(mutex_);
    const uint64_t id = next_call_++;
    calls_[id] = std::move(call);
    return id;
  }
  std::shared_ptr<SetupCall> Find(uint64_t id) {
    const std::lock_guard lock(mutex_);
    const auto found = calls_.find(id);
    return found == calls_.end() ? nullptr : found->second;
  }
  std::shared_ptr<SetupCall> Forget(uint64_t id) {
    const std::lock_guard lock(mutex_);
    const auto found = calls_.find(id);
    if (found == calls_.end()) return nullptr;
    std::shared_ptr<SetupCall> call = std::move(found->second);
    calls_.erase(found);
    return call;
  }
  std::vector<std::shared_ptr<SetupCall>> ForgetAll() {
    const std::lock_guard lock(mutex_);
    std::vector<std::shared_ptr<SetupCall>> all;
    all.reserve(calls_.size());
    for (auto& [id, call] : calls_) all.push_back(std::move(call));
    calls_.clear();
    return all;
  }

  // Events of a forgotten call are dropped.
  void Push(Exchange::Event event) {
    const std::lock_guard lock(mutex_);
    if (!calls_.contains(event.call)) return;
    if (event.kind == Exchange::Kind::kEnded) calls_.erase(event.call);
    events_.push_back(std::move(event));
    if (wake_) wake_();
  }
  bool Take(Exchange::Event* event) {
    const std::lock_guard lock(mutex_);
    if (events_.empty()) return false;
    *event = std::move(events_.front());
    events_.pop_front();
    return true;
  }

  // Streams that gRPC is not done with.
  void BeginStream() {
    const std::lock_guard lock(mutex_);
    ++streams_;
  }
  void EndStream() {
    const std::lock_guard lock(mutex_);
    --streams_;
    streams_changed_.notify_all();
  }
  void WaitForStreams() {
    std::unique_lock lock(mutex_);
    streams_changed_.wait(lock, [this] { return streams_ == 0; });
  }

 private:
  std::mutex mutex_;
  std::condition_variable streams_changed_;
  // All guarded by mutex_.
  std::function<void()> wake_;
  std::deque<Exchange::Event> events_;
  std::map<uint64_t, std::shared_ptr<SetupCall>> calls_;
  uint64_t next_call_ = 1;
  int streams_ = 0;
};

// The common part of both kinds of stream. Reads form one chain. A stream is
// over (`Over`, once) when that chain has ended, or this side wants the end and
// has sent all it had; never while a write is under way.
class SetupStream : public SetupCall,
                    public std::enable_shared_from_this<SetupStream> {
 public:
  explicit SetupStream(std::shared_ptr<SetupInbox> inbox)
      : inbox_(std::move(inbox)) {
    inbox_->BeginStream();
  }

  void Send(std::string message) override {
    {
      const std::lock_guard lock(mutex_);
      if (ending_ || read_over_) return;
      outbox_.push_back(std::move(message));
    }
    Continue();
  }
  void End() override {
    {
      const std::lock_guard lock(mutex_);
      ending_ = true;
    }
    Continue();
  }

 protected:
  virtual void StartWriting(const SetupFrame* frame) = 0;
  virtual void StartReading(SetupFrame* frame) = 0;
  virtual void Over() = 0;

  // From here on it lives until gRPC is done with it.
  void Enter() {
    self_ = shared_from_this();
    id_ = inbox_->Add(self_);
  }
  void BeginReading() { StartReading(&incoming_); }
  void OnRead(bool ok) {
    if (ok && ++messages_ <= kMostMessagesOfACall) {
      inbox_->Push({.kind = Exchange::Kind::kMessage,
                    .call = id_,
                    .text = incoming_.body()});
      StartReading(&incoming_);
      return;
    }
    {
      const std::lock_guard lock(mutex_);
      read_over_ = true;
    }
    Continue();
  }
  void OnWritten(bool ok) {
    {
      const std::lock_guard lock(mutex_);
      writing_ = false;
      if (!ok) outbox_.clear();
    }
    Continue();
  }
  // gRPC is done with it. It goes before the exchange may: it holds the
  // channel, and the last channel must not end in a thread of gRPC's own, which
  // it would wait for.
  void Ended(std::string why) {
    const std::shared_ptr<SetupInbox> inbox = inbox_;
    inbox->Push(
        {.kind = Exchange::Kind::kEnded, .call = id_, .text = std::move(why)});
    self_.reset();
    inbox->EndStream();
  }
  uint64_t id() const { return id_; }
  SetupInbox* inbox() { return inbox_.get(); }

 private:
  void Continue() {
    bool over = false;
    {
      const std::lock_guard lock(mutex_);
      if (writing_ || over_) return;
      if (read_over_ || (ending_ && outbox_.empty())) {
        over = over_ = true;
      } else if (!outbox_.empty()) {
        outgoing_.set_body(std::move(outbox_.front()));
        outbox_.pop_front();
        writing_ = true;
      } else {
        return;
      }
    }
    if (over) {
      Over();
    } else {
      StartWriting(&outgoing_);
    }
  }

  const std::shared_ptr<SetupInbox> inbox_;
  std::shared_ptr<SetupStream> self_;
  uint64_t id_ = 0;
  SetupFrame incoming_;  // of the chain of reads
  int messages_ = 0;

  std::mutex mutex_;
  std::deque<std::string> outbox_;  // guarded by mutex_
  bool ending_ = false;             // guarded by mutex_
  bool read_over_ = false;          // guarded by mutex_
  bool writing_ = false;            // guarded by mutex_
  bool over_ = false;               // guarded by mutex_; never reset
  SetupFrame outgoing_;             // of the write under way
};

// A stream that a peer has opened.
class CalledStream final
    : public grpc::ServerBidiReactor<SetupFrame, SetupFrame>,
      public SetupStream {
 public:
  using SetupStream::SetupStream;

  void Open(const std::string& peer) {
    Enter();
    inbox()->Push(
        {.kind = Exchange::Kind::kCalled, .call = id(), .text = peer});
    BeginReading();
  }
  void OnReadDone(bool ok) override { OnRead(ok); }
  void OnWriteDone(bool ok) override { OnWritten(ok); }
  void OnDone() override { Ended("the peer closed the connection or died"); }

 private:
  void StartWriting(const SetupFrame* frame) override { StartWrite(frame); }
  void StartReading(SetupFrame* frame) override { StartRead(frame); }
  void Over() override { Finish(grpc::Status::OK); }
};

// A stream that this side has opened.
class CallingStream final
    : public grpc::ClientBidiReactor<SetupFrame, SetupFrame>,
      public SetupStream {
 public:
  using SetupStream::SetupStream;

  uint64_t Open(std::shared_ptr<grpc::Channel> channel) {
    stub_ = proto::FabricSetup::NewStub(std::move(channel));
    stub_->async()->Open(&context_, this);
    Enter();
    const uint64_t id = this->id();  // the call may end before this returns
    AddHold();                       // writes begin outside of gRPC's calls
    BeginReading();
    StartCall();
    return id;
  }
  void OnReadDone(bool ok) override { OnRead(ok); }
  void OnWriteDone(bool ok) override { OnWritten(ok); }
  void OnDone(const grpc::Status& status) override {
    Ended(status.ok() ? "the peer closed the connection"
                      : std::string(status.error_message()));
  }

 private:
  void StartWriting(const SetupFrame* frame) override { StartWrite(frame); }
  void StartReading(SetupFrame* frame) override { StartRead(frame); }
  // All that was sent has gone out; the peer sees the end of the stream.
  void Over() override {
    context_.TryCancel();
    RemoveHold();
  }

  grpc::ClientContext context_;
  std::unique_ptr<proto::FabricSetup::Stub> stub_;
};

class SetupService final : public proto::FabricSetup::CallbackService {
 public:
  explicit SetupService(std::shared_ptr<SetupInbox> inbox)
      : inbox_(std::move(inbox)) {}

  grpc::ServerBidiReactor<SetupFrame, SetupFrame>* Open(
      grpc::CallbackServerContext* context) override {
    auto stream = std::make_shared<CalledStream>(inbox_);
    stream->Open(context->peer());
    return stream.get();
  }

 private:
  const std::shared_ptr<SetupInbox> inbox_;
};

// Opens a TLS channel to `target`, whose certificate must have `name`.
std::shared_ptr<grpc::Channel> OpenForName(const std::string& target,
                                           const HostPort& name,
                                           const fabric::TcpTls& pem) {
  return OpenChannel(target,
                     grpc::SslCredentials({pem.ca, pem.key, pem.certificate}),
                     kTlsConnectMs, ArgumentsForName(name));
}

// Adds the kept IP to NAME:PORT while name servers fail. A channel looks its
// name up by itself, and a new one has nothing to fall back on.
std::string WithKeptIp(const std::string& address) {
  const auto name = ParseHostPort(address);
  if (address.find(kAtIp) != std::string::npos || !name.ok() ||
      !NeedsNameServer(name->host)) {
    return address;
  }
  const KnownName known = NameCache::Shared().Ask(*name);
  if (known.trouble.empty() || known.addresses.empty()) return address;
  return DialTarget{.ip = known.addresses[0].Numeric().host}.For(address);
}

class GrpcExchange final : public Exchange {
 public:
  explicit GrpcExchange(ChannelMaker maker)
      : maker_(std::move(maker)),
        inbox_(std::make_shared<SetupInbox>()),
        service_(inbox_) {}
  ~GrpcExchange() override {
    inbox_->Shut();
    for (const auto& call : inbox_->ForgetAll()) call->End();
    if (server_ != nullptr) {
      server_->Shutdown(std::chrono::system_clock::now());
      server_->Wait();
    }
    inbox_->WaitForStreams();
  }

  absl::Status Listen(const SetupExchangeOptions& options) {
    QuietLog();
    WHALE_ASSIGN_OR_RETURN(
        const HostPort listen,
        ParseHostPort(options.listen_address, /*least_port=*/0));
    WHALE_RETURN_IF_ERROR(
        CheckSecurity(options.security, options.listen_address));
    WHALE_ASSIGN_OR_RETURN(credentials_,
                           ServerCredentialsOf(options.security.tls));
    grpc::ServerBuilder builder;
    SetServerLimits(&builder, kServerPingMs, kServerPingTimeoutMs);
    builder.AddChannelArgument(
        GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS,
        kLeastPingIntervalMs);
    builder.SetMaxReceiveMessageSize(kMostFrameBytes);
    int port = 0;
    builder.AddListeningPort(options.listen_address, credentials_, &port);
    builder.RegisterService(&service_);
    server_ = builder.BuildAndStart();
    if (server_ == nullptr || port == 0) {
      return absl::UnavailableError(absl::StrCat(
          "set-up of connections cannot listen on ", options.listen_address,
          ": the port is in use, or the address is not of this machine"));
    }
    HostPort address = listen;
    address.port = static_cast<uint16_t>(port);
    if (!options.advertised_host.empty()) {
      address.host = options.advertised_host;
    }
    if (options.advertised_port != 0) address.port = options.advertised_port;
    address_ = address.Text();
    return absl::OkStatus();
  }

  std::string address() const override { return address_; }
  void SetWake(std::function<void()> wake) override {
    inbox_->SetWake(std::move(wake));
  }
  uint64_t Call(const std::string& peer) override {
    const std::string address = WithKeptIp(peer);
    // A channel keeps its certificates. Open calls keep their channel.
    if (auto current = maker_.certificates(); current != certificates_) {
      certificates_ = std::move(current);
      channels_.clear();
    }
    std::shared_ptr<grpc::Channel>& channel = channels_[address];
    if (channel == nullptr) {
      auto opened = Open(address);
      // Calls on a channel without credentials fail, and say so.
      channel = opened.ok() ? *std::move(opened)
                            : OpenChannel(address, nullptr, kConnectMs);
    }
    return std::make_shared<CallingStream>(inbox_)->Open(channel);
  }
  void Send(uint64_t call, std::string message) override {
    if (const auto stream = inbox_->Find(call)) {
      stream->Send(std::move(message));
    }
  }
  void End(uint64_t call) override {
    if (const auto stream = inbox_->Forget(call)) stream->End();
  }
  bool Take(Event* event) override { return inbox_->Take(event); }

 private:
  // `address` is NAME:PORT, or NAME:PORT@IP (common/dial_target.h).
  absl::StatusOr<std::shared_ptr<grpc::Channel>> Open(
      const std::string& address) const {
    const size_t at = address.find(kAtIp);
    if (at == std::string::npos) return maker_.Open(address);
    WHALE_ASSIGN_OR_RETURN(const HostPort name,
                           ParseHostPort(address.substr(0, at)));
    const std::string target =
        HostPort{address.substr(at + 1), name.port}.Text();
    if (certificates_ == nullptr) return maker_.Open(target);
    WHALE_RETURN_IF_ERROR(ParseHostPort(target).status());
    return OpenForName(target, name, certificates_->pem);
  }

  const ChannelMaker maker_;
  const std::shared_ptr<SetupInbox> inbox_;
  SetupService service_;
  std::shared_ptr<grpc::ServerCredentials> credentials_;
  std::unique_ptr<grpc::Server> server_;
  std::string address_;
  // One for all connections to a server.
  std::map<std::string, std::shared_ptr<grpc::Channel>> channels_;
  std::shared_ptr<const Certificates> certificates_;  // of the channels
};

}  // namespace

absl::StatusOr<std::unique_ptr<fabric::Exchange>> MakeSetupExchange(
    const SetupExchangeOptions& options) {
  WHALE_ASSIGN_OR_RETURN(ChannelMaker maker,
                         ChannelMaker::Create(options.security));
  auto exchange = std::make_unique<GrpcExchange>(std::move(maker));
  if (!options.listen_address.empty()) {
    const absl::Status status = exchange->Listen(options);
    if (!status.ok()) return status;
  }
  return exchange;
}

}  // namespace whale::control
