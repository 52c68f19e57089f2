// Included by the .cc files that use gRPC only.
#ifndef WHALE_CONTROL_RPC_QUIET_LOG_H_
#define WHALE_CONTROL_RPC_QUIET_LOG_H_

#include <grpc/support/log.h>
#include <grpcpp/version_info.h>

#include <cstdio>
#include <cstdlib>
#include <string_view>

#if GRPC_CPP_VERSION_MINOR >= 65
#include "absl/log/globals.h"
#endif

namespace whale::control {

// gRPC writes to standard error what is an answer to somebody here (a port in
// use, garbage from a peer). GRPC_VERBOSITY brings the log back. Messages
// before an abort of the process are always shown.
inline void QuietLog() {
  if (std::getenv("GRPC_VERBOSITY") != nullptr) return;
#if GRPC_CPP_VERSION_MINOR >= 65
  absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
#else
  gpr_set_log_function([](gpr_log_func_args* args) {
    const std::string_view message = args->message;
    if (message.starts_with("assertion failed") ||
        message.starts_with("API misuse")) {
      std::fprintf(stderr, "gRPC: %s (%s:%d)\n", args->message, args->file,
                   args->line);
    }
  });
#endif
}

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_QUIET_LOG_H_
