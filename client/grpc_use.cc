#include "client/grpc_use.h"

#include <grpc/grpc.h>
#include <pthread.h>
#include <sys/eventfd.h>

#include <array>
#include <atomic>

#include "absl/time/clock.h"
#include "client/shared/no_cancel.h"
#include "common/file_descriptor.h"

namespace whale::client {
namespace {

// No client works with fewer.
constexpr size_t kMinFreeDescriptors = 6;
constexpr absl::Duration kMaxGrpcEnd = absl::Seconds(5);

std::atomic<int> grpc_uses = 0;
std::atomic<bool> grpc_is_ending = false;
std::atomic<bool> program_uses_grpc = false;  // so it may never end

void AwaitEndOfGrpc() {
  if (!grpc_is_ending) return;
  const NoCancel no_cancel;
  const absl::Time until = absl::Now() + kMaxGrpcEnd;
  while (grpc_uses == 0 && !program_uses_grpc && grpc_is_initialized() != 0) {
    absl::SleepFor(absl::Milliseconds(1));
    program_uses_grpc = absl::Now() > until;
  }
  grpc_is_ending = false;
}

}  // namespace

absl::Status GrpcUse::CheckDescriptors() {
  if (grpc_uses > 0) return absl::OkStatus();
  std::array<FileDescriptor, kMinFreeDescriptors> trials;
  for (FileDescriptor& trial : trials) {
    trial = FileDescriptor(eventfd(0, EFD_CLOEXEC));
    if (trial.valid()) continue;
    return absl::ResourceExhaustedError(
        "this process has too few free file descriptors for a client; close "
        "some files, or raise `ulimit -n`");
  }
  return absl::OkStatus();
}

GrpcUse::GrpcUse() {
  static const int once = [] {
    program_uses_grpc = grpc_is_initialized() != 0;
    return pthread_atfork(AwaitEndOfGrpc, nullptr, nullptr);
  }();
  static_cast<void>(once);
  ++grpc_uses;
  grpc_init();
}

GrpcUse::~GrpcUse() {
  grpc_shutdown();
  grpc_is_ending = true;
  --grpc_uses;
}

}  // namespace whale::client
