#include "control/rpc/quiet_log.h"

#include <grpc/support/log.h>
#include <grpcpp/version_info.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>

#include "absl/strings/str_cat.h"

#if GRPC_CPP_VERSION_MINOR >= 65
#include "absl/log/globals.h"
#endif

namespace whale::control {
namespace {

std::atomic<GrpcLog> grpc_log = nullptr;

bool IsGrpcVerbose() { return std::getenv("GRPC_VERBOSITY") != nullptr; }

#if GRPC_CPP_VERSION_MINOR < 65
void OnGrpcMessage(gpr_log_func_args* args) {
  const std::string_view message = args->message;
  const bool is_fatal = message.starts_with("assertion failed") ||
                        message.starts_with("API misuse");
  if (const GrpcLog log = grpc_log; log != nullptr) {
    GrpcLogKind kind = GrpcLogKind::kNoise;
    if (is_fatal) {
      kind = GrpcLogKind::kFatal;
    } else if (IsGrpcVerbose()) {
      kind = GrpcLogKind::kAskedFor;
    } else if (message.starts_with("Handshake failed with fatal error")) {
      kind = GrpcLogKind::kFailedHandshake;
    }
    log(kind,
        absl::StrCat(args->message, " (", args->file, ":", args->line, ")"));
  } else if (is_fatal) {
    std::fprintf(stderr, "gRPC: %s (%s:%d)\n", args->message, args->file,
                 args->line);
  }
}
#endif

}  // namespace

void QuietLog() {
#if GRPC_CPP_VERSION_MINOR >= 65
  if (!IsGrpcVerbose()) absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
#else
  if (!IsGrpcVerbose() || grpc_log != nullptr) {
    gpr_set_log_function(&OnGrpcMessage);
  }
#endif
}

void SendGrpcLogTo(GrpcLog log) {
  grpc_log = log;
  QuietLog();
}

}  // namespace whale::control
