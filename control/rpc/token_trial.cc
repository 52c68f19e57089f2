#include "control/rpc/token_trial.h"

#include <utility>

#include "absl/time/clock.h"
#include "control/rpc/credentials.h"
#include "proto/directives.grpc.pb.h"

namespace whale::control {
namespace {

constexpr absl::Duration kTrialPause = absl::Seconds(1);
// A server that stops waits for the call.
constexpr absl::Duration kTrialTimeout = absl::Seconds(2);

}  // namespace

TokenTrial::TokenTrial(std::shared_ptr<TokenSource> source)
    : source_(std::move(source)) {
  if (source_ == nullptr) return;
  repeater_.emplace(kTrialPause, [this] { TryTokenOfFile(); });
}

void TokenTrial::BeforeStream() {
  if (source_ == nullptr) return;
  const std::string of_file = source_->Current()->own;
  const std::lock_guard lock(mutex_);
  // After a refusal the two take turns: either may be put into the list next.
  const std::string& other = token_ == of_file ? accepted_ : of_file;
  const std::string next = was_refused_ ? other : token_;
  Use(accepted_.empty() ? of_file : next, of_file);
}

void TokenTrial::OnAccepted(std::shared_ptr<grpc::Channel> channel,
                            const proto::ServerReport& report) {
  const std::lock_guard lock(mutex_);
  accepted_ = token_;
  channel_ = std::move(channel);
  process_.set_server_id(report.server_id());
  process_.set_incarnation(report.incarnation());
}

void TokenTrial::OnStreamEnd(const grpc::Status& status) {
  const std::lock_guard lock(mutex_);
  channel_.reset();
  was_refused_ = IsRefusal(status);
}

void TokenTrial::Use(const std::string& token, const std::string& of_file) {
  token_ = token;
  if (accepted_ == of_file) refusal_ = absl::OkStatus();
  source_->Present(token_, refusal_);
}

void TokenTrial::TryTokenOfFile() {
  const std::string of_file = source_->Current()->own;
  std::unique_lock lock(mutex_);
  const std::shared_ptr<grpc::Channel> channel = channel_;
  if (channel == nullptr) return;
  if (token_ == of_file) {
    Use(of_file, of_file);  // a refused token may have been taken back
    return;
  }
  const proto::ShowTokenRequest process = process_;
  lock.unlock();
  grpc::ClientContext context;
  AddToken(of_file, &context);
  context.set_deadline(absl::ToChronoTime(absl::Now() + kTrialTimeout));
  proto::ShowTokenReply reply;
  const grpc::Status status =
      proto::Control::NewStub(channel)->ShowToken(&context, process, &reply);
  lock.lock();
  if (channel_ != channel) return;
  if (status.ok()) {
    accepted_ = of_file;
    Use(of_file, of_file);
  } else if (IsRefusal(status)) {
    refusal_ = absl::PermissionDeniedError(
        "the coordinator refuses the new one: " + status.error_message());
    Use(token_, of_file);
  }
}

}  // namespace whale::control
