// The certificates that a process uses for new connections. They follow the
// files, so that a renewal needs no restart.
//
// followed_files.h says who reads them, and when. Files that fail the checks
// change nothing, so they may be replaced one by one. Neither does a
// certificate that fails a trial handshake (certificate_use.h) which the one in
// use still passes.
//
// Thread-safety: all functions from any thread. No caller waits for another
// caller's reading.
#ifndef WHALE_CONTROL_RPC_TLS_SOURCE_H_
#define WHALE_CONTROL_RPC_TLS_SOURCE_H_

#include <memory>
#include <mutex>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "control/rpc/certificate_use.h"
#include "control/rpc/followed_files.h"
#include "control/rpc/security.h"
#include "control/rpc/tls_files.h"

namespace whale::control {

class TlsSource final : public FollowedFiles {
 public:
  // Returns the source of these files, which all their users in this process
  // share. Errors: as ReadTlsFiles and CheckTlsFiles, also if the source
  // exists, unless it is followed in the background.
  static absl::StatusOr<std::shared_ptr<TlsSource>> Open(
      const TlsFiles& files, absl::Time now = absl::Now());

  // Returns the newest certificates that passed the checks; never null. The
  // pointer changes only with the certificates.
  std::shared_ptr<const Certificates> Current(absl::Time now = absl::Now());

  // Adds to what the process does with the certificate.
  void AddUse(const CertificateUse& use);
  CertificateUse use();
  const TlsFiles& files() const { return files_; }

 private:
  explicit TlsSource(TlsFiles files);
  absl::Status Read(absl::Time now) override;
  // Why `next` must not replace the current certificates; else OK.
  absl::Status CheckSuccessor(const Certificates& next, absl::Time now);

  const TlsFiles files_;  // absolute, because the program may call chdir

  // All used by Read only.
  absl::Time last_read_at_ = absl::InfinitePast();
  absl::Time recheck_at_ = absl::InfinitePast();
  fabric::TcpTls checked_;  // the contents that were last checked
  absl::Status verdict_;    // of that check

  std::mutex mutex_;
  CertificateUse use_;                           // guarded by mutex_
  std::shared_ptr<const Certificates> current_;  // set by Read, with mutex_
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_TLS_SOURCE_H_
