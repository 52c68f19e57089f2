#include "bench/hosts/members.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bench/monotonic.h"
#include "client/include/whale/version.h"
#include "common/status_macros.h"
#include "common/write_all.h"

namespace whale::bench {
namespace {

constexpr std::string_view kGreeting = "whale benchmark member of release ";
constexpr char kSettingMark = '+';
constexpr int64_t kGreetingSeconds = 120;
constexpr int64_t kCleanUpNs = 30'000'000'000;
constexpr int kLookEveryMs = 100;

std::string OwnRelease() {
  return absl::StrCat(WHALE_VERSION_MAJOR, ".", WHALE_VERSION_MINOR, ".",
                      WHALE_VERSION_PATCH);
}

absl::Status NoProcess() {
  return absl::ResourceExhaustedError(
      absl::StrCat("cannot start a process: ", std::strerror(errno)));
}

[[noreturn]] void ExecuteShell(const std::string& command, int socket) {
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  dup2(socket, STDIN_FILENO);
  dup2(socket, STDOUT_FILENO);
  execl("/bin/sh", "sh", "-c", command.c_str(), nullptr);
  _exit(127);
}

std::string WhyNotStarted(const Launcher& launcher, int wait_status) {
  const int code = WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : 0;
  if (code == 126 || code == 127) {
    return absl::StrCat("cannot run ", launcher.Program(),
                        " or the launcher; install Whale there, or give its "
                        "path with --program");
  }
  return absl::StrCat("the launcher ended before ", launcher.Program(),
                      " replied; check that --launch reaches this host without "
                      "a password, and that it has release ",
                      OwnRelease());
}

}  // namespace

Members::~Members() {
  for (const Member& member : members_) shutdown(member.socket.get(), SHUT_WR);
  const int64_t deadline_ns = MonotonicNs() + kCleanUpNs;
  while (!members_.empty()) {
    LineStream& last = members_.back().stream;
    if (last.has_ended() || MonotonicNs() > deadline_ns) {
      KillLast();
    } else {
      last.Receive(kLookEveryMs);
    }
  }
}

int Members::KillLast() {
  const pid_t pid = members_.back().pid;
  members_.pop_back();
  kill(pid, SIGKILL);  // it may have no group yet
  kill(-pid, SIGKILL);
  int wait_status = 0;
  while (waitpid(pid, &wait_status, 0) < 0 && errno == EINTR) {
  }
  return wait_status;
}

absl::Status Members::Fork(const std::function<void(LineStream*)>& body) {
  std::signal(SIGPIPE, SIG_IGN);
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
    return NoProcess();
  }
  FileDescriptor ours(ends[0]);
  const FileDescriptor theirs(ends[1]);
  const pid_t pid = fork();
  if (pid < 0) return NoProcess();
  if (pid == 0) {
    std::signal(SIGINT, SIG_IGN);
    // These would keep the streams open after the parent has died.
    ours.Reset();
    members_.clear();
    LineStream stream(theirs.get(), theirs.get());
    body(&stream);
    _exit(0);
  }
  members_.push_back({pid, std::move(ours), LineStream(ends[0], ends[0]), ""});
  return absl::OkStatus();
}

absl::Status Members::Launch(const Launcher& launcher, const Host& host,
                             const Call& call,
                             const std::function<bool()>& is_interrupted) {
  WHALE_ASSIGN_OR_RETURN(const std::string command, launcher.CommandFor(host));
  WHALE_RETURN_IF_ERROR(Fork([&command](LineStream* stream) {
    setsid();
    // The shell keeps the stream open, so its exit code is there at the end.
    ExecuteShell(command + "; exit $?", stream->input());
  }));
  Member& member = members_.back();
  member.where = absl::StrCat("host ", host.name, ": ");
  // The shell reads ahead, so nothing may follow until the program runs.
  WriteAll(member.socket.get(), launcher.Script(call.arguments));
  WHALE_RETURN_IF_ERROR(AwaitGreeting(launcher, is_interrupted));
  for (const std::string& setting : call.settings) {
    member.stream.Send(kSettingMark + setting);
  }
  member.stream.Send("");
  return absl::OkStatus();
}

absl::Status Members::AwaitGreeting(
    const Launcher& launcher, const std::function<bool()>& is_interrupted) {
  LineStream& stream = members_.back().stream;
  const std::string where = members_.back().where;
  const int64_t deadline_ns = MonotonicNs() + kGreetingSeconds * 1'000'000'000;
  while (MonotonicNs() < deadline_ns) {
    // Login scripts may print other text first.
    const std::string line = stream.Receive(kLookEveryMs).value_or("");
    if (const size_t at = line.find(kGreeting); at != std::string::npos) {
      const std::string release = line.substr(at + kGreeting.size());
      if (release == OwnRelease()) return absl::OkStatus();
      return absl::FailedPreconditionError(
          absl::StrCat(where, launcher.Program(), " is of release ", release,
                       "; install ", OwnRelease(), " there"));
    }
    if (stream.has_ended()) {
      return absl::UnavailableError(where +
                                    WhyNotStarted(launcher, KillLast()));
    }
    if (is_interrupted()) {
      KillLast();
      return absl::CancelledError("interrupted");
    }
  }
  KillLast();
  return absl::UnavailableError(
      absl::StrCat(where, "no reply in ", kGreetingSeconds,
                   " s; --launch must pass standard input and output on"));
}

void Members::Wait(int wait_ms) const {
  std::vector<pollfd> events;
  events.reserve(members_.size());
  for (const Member& member : members_) {
    events.push_back({.fd = member.socket.get(), .events = POLLIN});
  }
  poll(events.data(), events.size(), wait_ms);
}

absl::StatusOr<Parent> JoinParent() {
  std::signal(SIGPIPE, SIG_IGN);
  Parent parent{.stream = LineStream(STDIN_FILENO, STDOUT_FILENO)};
  parent.stream.Send(std::string(kGreeting) + OwnRelease());
  while (isatty(STDIN_FILENO) == 0) {
    const std::optional<std::string> line = parent.stream.Receive();
    if (!line) break;
    if (line->empty()) return parent;
    parent.settings.push_back(line->substr(1));
  }
  return absl::UnavailableError(
      "--member is only for processes that --hosts starts, without a terminal");
}

}  // namespace whale::bench
