#include "control/rpc/tls_source.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <map>
#include <string>
#include <system_error>
#include <utility>

#include "common/status_macros.h"
#include "fabric/tcp/tls.h"

namespace whale::control {
namespace {

std::string AbsolutePath(const std::string& path) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(path, error);
  return error ? path : absolute.string();
}

bool SamePem(const fabric::TcpTls& a, const fabric::TcpTls& b) {
  return a.ca == b.ca && a.certificate == b.certificate && a.key == b.key;
}

struct OpenSources {
  std::mutex mutex;
  std::map<std::array<std::string, 3>, std::weak_ptr<TlsSource>> by_paths;
};

}  // namespace

TlsSource::TlsSource(TlsFiles files)
    : FollowedFiles({files.ca, files.certificate, files.key}),
      files_(std::move(files)) {}

absl::StatusOr<std::shared_ptr<TlsSource>> TlsSource::Open(
    const TlsFiles& files, absl::Time now) {
  static auto* const sources = new OpenSources;
  const TlsFiles absolute{AbsolutePath(files.ca),
                          AbsolutePath(files.certificate),
                          AbsolutePath(files.key)};
  std::shared_ptr<TlsSource> source;
  {
    const std::lock_guard lock(sources->mutex);
    std::erase_if(sources->by_paths,
                  [](const auto& entry) { return entry.second.expired(); });
    std::weak_ptr<TlsSource>& shared =
        sources->by_paths[{absolute.ca, absolute.certificate, absolute.key}];
    source = shared.lock();
    if (source == nullptr) {
      source.reset(new TlsSource(absolute));
      shared = source;
    }
  }
  WHALE_RETURN_IF_ERROR(source->ReadNow(now));
  return source;
}

std::shared_ptr<const Certificates> TlsSource::Current(absl::Time now) {
  ReadIfDue(now);
  const std::lock_guard lock(mutex_);
  return current_;
}

void TlsSource::AddUse(const CertificateUse& use) {
  const std::lock_guard lock(mutex_);
  use_.calls |= use.calls;
  use_.serves |= use.serves;
  use_.hosts.insert(use.hosts.begin(), use.hosts.end());
  use_.listening_hosts.insert_range(use.listening_hosts);
}

CertificateUse TlsSource::use() {
  const std::lock_guard lock(mutex_);
  return use_;
}

absl::Status TlsSource::CheckSuccessor(const Certificates& next,
                                       absl::Time now) {
  // Peers never see the CAs that this process trusts, so those may change in
  // any way.
  if (next.pem.certificate == current_->pem.certificate) {
    return absl::OkStatus();
  }
  const absl::Status status =
      CheckRenewal(files_, current_->pem, next.pem, use());
  if (status.ok()) return status;
  // A trial can also fail because the machine is short of time or descriptors.
  recheck_at_ = std::min(recheck_at_, now + absl::Minutes(1));
  // The libraries count whole seconds, on a clock that lags a little.
  const absl::Time end =
      std::min(current_->expiry, current_->ca_expiry) + absl::Seconds(2);
  if (now < end) recheck_at_ = std::min(recheck_at_, end);
  return status;
}

absl::Status TlsSource::Read(absl::Time now) {
  if (now < last_read_at_) recheck_at_ = now;
  last_read_at_ = now;
  WHALE_ASSIGN_OR_RETURN(fabric::TcpTls pem, ReadTlsFiles(files_));
  if (now < recheck_at_ && SamePem(pem, checked_)) return verdict_;
  checked_ = std::move(pem);
  absl::StatusOr<Certificates> certificates =
      CheckTlsFiles(files_, checked_, now, &recheck_at_);
  verdict_ = certificates.status();
  // The data path has another library, which could not report a refusal later.
  if (verdict_.ok() && current_ != nullptr) {
    verdict_ = fabric::tcp::TlsContext::Create(certificates->pem).status();
  }
  if (verdict_.ok() && current_ != nullptr) {
    verdict_ = CheckSuccessor(*certificates, now);
  }
  if (!verdict_.ok()) return verdict_;
  const std::lock_guard lock(mutex_);
  if (current_ == nullptr || !SamePem(current_->pem, certificates->pem)) {
    current_ = std::make_shared<const Certificates>(*std::move(certificates));
  }
  return absl::OkStatus();
}

}  // namespace whale::control
