// Becomes a program whose fsync and fdatasync wait as disks.py says.
//
//   slow_syncs SHARED_MEMORY PROGRAM [ARGUMENT...]
//
// A child holds the calls by seccomp, because Go programs such as etcd ignore
// LD_PRELOAD. That needs Linux 5.5, but no root.
#define _GNU_SOURCE
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <stddef.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include "tests/support/disk.h"
#include "tests/support/native.h"

// A stall can be ended early, which wakes nobody.
enum { kMaxHeld = 256, kMaxWaitUs = 5000 };

// Syncs of several threads overlap, and end in the order in which they began.
static struct {
  uint64_t id;
  int64_t due_us;
} held[kMaxHeld];
static int64_t taken, released;

static int InterceptSyncs(void) {
  struct sock_filter code[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_fsync, 2, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_fdatasync, 1, 0),
      BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
      BPF_STMT(BPF_RET, SECCOMP_RET_USER_NOTIF)};
  const struct sock_fprog filter = {sizeof(code) / sizeof(code[0]), code};
  REQUIRE(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0, "no_new_privs");
  // Without SPEC_ALLOW, older kernels would slow the whole program down.
  const int calls = (int)syscall(
      SYS_seccomp, SECCOMP_SET_MODE_FILTER,
      SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_SPEC_ALLOW,
      &filter);
  REQUIRE(calls >= 0, "slow syncs need seccomp's user notifications");
  return calls;
}

static void Take(int calls, struct Disk* disk) {
  struct seccomp_notif call = {0};
  // This fails, and so does a reply, if a signal has interrupted the caller.
  if (ioctl(calls, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) return;
  REQUIRE(taken - released < kMaxHeld, "too many syncs at once");
  const int64_t rate = disk->bytes_per_second;
  held[taken % kMaxHeld].id = call.id;
  held[taken++ % kMaxHeld].due_us =
      NowUs() + disk->sync_us +
      (rate > 0 ? disk->undo_bytes * kUsPerSecond / rate : 0);
  ++disk->syncs;
}

// Returns the time until it must be called again.
static int64_t ReleaseDue(int calls, const struct Disk* disk) {
  for (; released < taken; ++released) {
    const int64_t due_us = held[released % kMaxHeld].due_us;
    const int64_t stall_us = disk->stalled_until_us;
    const int64_t wait_us = (due_us > stall_us ? due_us : stall_us) - NowUs();
    if (wait_us > 0) return wait_us < kMaxWaitUs ? wait_us : kMaxWaitUs;
    struct seccomp_notif_resp reply = {.id = held[released % kMaxHeld].id,
                                       .error = (int)-disk->error};
    if (disk->syncs_device && reply.error == 0) {
      reply.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE;
    }
    ioctl(calls, SECCOMP_IOCTL_NOTIF_SEND, &reply);
  }
  return kUsPerSecond;
}

int main(int argc, char** argv) {
  REQUIRE(argc > 2, "usage: slow_syncs SHARED_MEMORY PROGRAM [ARGUMENT...]");
  int64_t shared_bytes = 0;
  struct Disk* const disk = MapShared(argv[1], &shared_bytes);
  struct pollfd calls = {.fd = InterceptSyncs(), .events = POLLIN};
  // The program keeps this process's id, so that signals reach it.
  const pid_t program = getpid();
  const pid_t child = fork();
  REQUIRE(child >= 0, "fork");
  if (child > 0) REQUIRE(execvp(argv[2], argv + 2) == 0, argv[2]);
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  prctl(PR_SET_TIMERSLACK, 1);
  while (getppid() == program) {
    if (PollUs(&calls, 1, ReleaseDue(calls.fd, disk)) > 0) Take(calls.fd, disk);
  }
  return 0;
}
