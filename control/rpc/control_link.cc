#include "control/rpc/control_link.h"

#include <unistd.h>

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "control/rpc/channel.h"
#include "control/rpc/coordinator_probes.h"
#include "control/rpc/credentials.h"
#include "control/rpc/leader_search.h"
#include "control/rpc/local_user.h"
#include "control/rpc/token_trial.h"
#include "proto/directives.grpc.pb.h"

namespace whale::control {
namespace {

// Without TLS, anybody on the machine could take a coordinator's port while it
// is away, and have servers free their logs.
absl::Status CheckOwner(const ClientSecurity& security,
                        const std::string& address) {
  if (!security.tls.empty() || security.allow_plaintext) {
    return absl::OkStatus();
  }
  const absl::StatusOr<uid_t> user = UserOfLoopbackListener(address);
  if (!user.ok()) return user.status();
  if (*user == 0 || *user == geteuid()) return absl::OkStatus();
  return absl::PermissionDeniedError(
      absl::StrCat("it runs as user ", UserText(*user),
                   ", and this server takes orders from ", UserText(geteuid()),
                   " and root only; run both as one user, or use TLS"));
}

// By this call, the server also complains that its leader does not reply.
grpc::Status CallFindLeader(const std::shared_ptr<grpc::Channel>& channel,
                            grpc::ClientContext* context,
                            proto::LeaderReply* reply) {
  return proto::Control::NewStub(channel)->FindLeader(context, {}, reply);
}

// How long an open stream may take to end by itself when the client stops.
constexpr std::chrono::milliseconds kGracefulEnd{500};

}  // namespace

class ControlClient::Impl {
 public:
  Impl(const ControlClientOptions& options,
       absl::AnyInvocable<void(const proto::Directive&)> on_directive)
      : options_(options),
        maker_(ChannelMaker::Create(options.security)),
        on_directive_(std::move(on_directive)),
        backoff_(options.jitter_seed, options.min_pause, options.max_pause),
        trial_(options.security.token_source),
        probes_(options.coordinators, options.security),
        search_(options.coordinators.size() < 2
                    ? nullptr
                    : std::make_unique<LeaderSearch>(
                          options.coordinators, options.security,
                          CallFindLeader,
                          [this](const std::string& address, uint64_t term) {
                            OnLeader(address, term);
                          })),
        thread_([this] { Run(); }) {}

  ~Impl() {
    {
      std::unique_lock lock(mutex_);
      stopping_ = true;
      changed_.notify_all();
      changed_.wait_for(lock, kGracefulEnd, [this] { return ended_; });
      if (context_ != nullptr) context_->TryCancel();
    }
    thread_.join();
  }

  void Send(const proto::ServerReport& report) {
    std::lock_guard lock(mutex_);
    report_ = report;
    ++version_;
    changed_.notify_all();
  }

  bool Flush(absl::Duration timeout) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, absl::ToChronoNanoseconds(timeout),
                             [this] { return sent_version_ == version_; });
  }

  bool connected() const {
    std::lock_guard lock(mutex_);
    return connected_;
  }

  bool registered() const {
    std::lock_guard lock(mutex_);
    return registered_ || connected_;
  }

  std::string last_error() const {
    std::lock_guard lock(mutex_);
    return last_error_;
  }

 private:
  using Stream =
      grpc::ClientReaderWriter<proto::ServerReport, proto::Directive>;

  void Run() {
    std::unique_lock lock(mutex_);
    // There is nothing to say before the first report.
    changed_.wait(lock, [this] { return stopping_ || version_ != 0; });
    for (size_t turn = 0; !stopping_ && !options_.coordinators.empty();
         ++turn) {
      const std::string address =
          leader_.empty()
              ? options_.coordinators[turn % options_.coordinators.size()]
              : std::exchange(leader_, "");
      address_ = address;
      has_found_leader_ = false;
      lock.unlock();
      ExpectReply(address);
      RunStream(address);
      ExpectReply("");
      lock.lock();
      address_.clear();
      const absl::Duration pause = backoff_.Next();
      changed_.wait_for(lock, absl::ToChronoNanoseconds(pause),
                        [this] { return stopping_ || has_found_leader_; });
    }
    ended_ = true;
    changed_.notify_all();
  }

  void ExpectReply(const std::string& address) {
    if (search_ != nullptr) search_->Expect(address, kLateReply);
  }

  // A stream that works is given up only for a newer election.
  void OnLeader(const std::string& address, uint64_t term) {
    std::lock_guard lock(mutex_);
    if (address == address_ || term < term_ || (term == term_ && connected_)) {
      return;
    }
    leader_ = address;
    has_found_leader_ = true;
    if (context_ != nullptr) context_->TryCancel();
    changed_.notify_all();
  }

  void RunStream(const std::string& address) {
    const auto channel =
        maker_.ok() ? maker_->OpenLasting(address)
                    : absl::StatusOr<std::shared_ptr<Channel>>(maker_.status());
    if (!channel.ok()) {
      std::lock_guard lock(mutex_);
      last_error_ = std::string(channel.status().message());
      return;
    }
    const std::shared_ptr<grpc::Channel> open = (*channel)->ForCall();
    const auto stub = proto::Control::NewStub(open);
    grpc::ClientContext context;
    trial_.BeforeStream();
    maker_->Authorize(&context);
    {
      std::lock_guard lock(mutex_);
      if (stopping_ || has_found_leader_) return;
      context_ = &context;
      stream_over_ = false;
      sent_version_ = 0;  // the newest report is said again
    }
    const std::unique_ptr<Stream> stream = stub->Attach(&context);
    std::thread writer([&] { Write(stream.get(), address); });
    AwaitRegistration(stream.get(), context, address);
    const absl::Status owner = Read(stream.get(), address, open);
    if (!owner.ok()) context.TryCancel();
    {
      std::lock_guard lock(mutex_);
      stream_over_ = true;
      connected_ = registered_ = false;
      changed_.notify_all();
    }
    writer.join();
    const grpc::Status status = stream->Finish();
    trial_.OnStreamEnd(status);
    ReportRefusal(status);
    std::lock_guard lock(mutex_);
    context_ = nullptr;
    const auto& metadata = context.GetServerTrailingMetadata();
    if (const auto it = metadata.find(kLeaderHeader);
        it != metadata.end() && !has_found_leader_) {
      leader_ = std::string(it->second.data(), it->second.size());
    }
    last_error_ = absl::StrCat("coordinator ", address, ": ",
                               !owner.ok()   ? std::string(owner.message())
                               : status.ok() ? "it ended the stream"
                                             : status.error_message());
  }

  void ReportRefusal(const grpc::Status& status) {
    if (IsRefusal(status) && options_.on_refusal &&
        !std::exchange(is_refused_, true)) {
      options_.on_refusal(status.error_message());
    }
  }

  // Also returns if the stream ends.
  void AwaitRegistration(Stream* stream, const grpc::ClientContext& context,
                         const std::string& address) {
    stream->WaitForInitialMetadata();
    if (context.GetServerInitialMetadata().count(kRegisteredHeader) == 0 ||
        !CheckOwner(options_.security, address).ok()) {
      return;
    }
    std::lock_guard lock(mutex_);
    registered_ = true;
  }

  // Not ok: the coordinator is not to be obeyed.
  absl::Status Read(Stream* stream, const std::string& address,
                    const std::shared_ptr<grpc::Channel>& channel) {
    proto::Directive directive;
    for (bool first = true; stream->Read(&directive); first = false) {
      // Now the connection is there, and so is who accepted it.
      if (first) {
        is_refused_ = false;
        WHALE_RETURN_IF_ERROR(CheckOwner(options_.security, address));
      }
      {
        std::lock_guard lock(mutex_);
        if (first) trial_.OnAccepted(channel, report_);
        connected_ = true;
        term_ = std::max(term_, directive.witness().leader_term());
        backoff_.Reset();
      }
      if (search_ != nullptr) search_->End();
      on_directive_(directive);
    }
    return absl::OkStatus();
  }

  void Write(Stream* stream, const std::string& address) {
    std::unique_lock lock(mutex_);
    for (;;) {
      changed_.wait(lock, [this] {
        return stream_over_ || stopping_ || sent_version_ != version_;
      });
      if (stream_over_) return;
      if (sent_version_ == version_) break;
      proto::ServerReport report = report_;
      const uint64_t version = version_;
      lock.unlock();
      probes_.AddTo(&report);
      if (options_.amend_report) options_.amend_report(&report);
      if (const auto certificates = maker_->certificates()) {
        report.set_certificate_expiry_s(
            absl::ToUnixSeconds(certificates->expiry));
        report.set_ca_expiry_s(absl::ToUnixSeconds(certificates->ca_expiry));
        report.set_ca_digest(certificates->ca_digest);
      }
      ExpectReply(address);
      const bool written = stream->Write(report);
      lock.lock();
      if (!written) return;
      sent_version_ = version;
      changed_.notify_all();
    }
    lock.unlock();
    stream->WritesDone();
  }

  const ControlClientOptions options_;
  const absl::StatusOr<ChannelMaker> maker_;
  absl::AnyInvocable<void(const proto::Directive&)> on_directive_;
  bool is_refused_ = false;  // owned by the thread

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  // All guarded by mutex_.
  Backoff backoff_;
  proto::ServerReport report_;
  uint64_t version_ = 0;       // of report_; 0: there was none yet
  uint64_t sent_version_ = 0;  // on the stream that is open
  bool stopping_ = false;
  bool ended_ = false;
  bool stream_over_ = false;
  bool connected_ = false;
  bool registered_ = false;
  std::string last_error_;
  std::string leader_;  // as a standby or the search said; tried next
  bool has_found_leader_ = false;  // by the search
  std::string address_;            // of the stream; empty: there is none
  uint64_t term_ = 0;              // the highest of all directives
  grpc::ClientContext* context_ = nullptr;

  TokenTrial trial_;
  CoordinatorProbes probes_;
  const std::unique_ptr<LeaderSearch> search_;  // null: there is one address
  std::thread thread_;                          // last: uses all of the above
};

ControlClient::ControlClient(
    const ControlClientOptions& options,
    absl::AnyInvocable<void(const proto::Directive&)> on_directive)
    : impl_(std::make_unique<Impl>(options, std::move(on_directive))) {}
ControlClient::~ControlClient() = default;
void ControlClient::Send(const proto::ServerReport& report) {
  impl_->Send(report);
}
bool ControlClient::Flush(absl::Duration timeout) {
  return impl_->Flush(timeout);
}
bool ControlClient::connected() const { return impl_->connected(); }
bool ControlClient::registered() const { return impl_->registered(); }
std::string ControlClient::last_error() const { return impl_->last_error(); }

}  // namespace whale::control
