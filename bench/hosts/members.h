// The processes of a benchmark, on this machine or on other hosts.
//
// Each has a stream of lines to the parent, and must exit when that ends. So
// none outlives the parent, however that dies. Ctrl-C reaches only the parent.
// Members share its standard error. SIGPIPE is ignored at both ends.
//
// Thread-safety: none. Ownership: the destructor ends the streams, waits for
// the members to clean up, and kills what is left on this machine.
#ifndef WHALE_BENCH_HOSTS_MEMBERS_H_
#define WHALE_BENCH_HOSTS_MEMBERS_H_

#include <sys/types.h>

#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/hosts/launcher.h"
#include "bench/hosts/line_stream.h"
#include "common/file_descriptor.h"

namespace whale::bench {

class Members {
 public:
  struct Call {
    std::vector<std::string> arguments;
    // Sent through the stream, so no list of processes shows them.
    std::vector<std::string> settings;
  };

  Members() = default;
  Members(const Members&) = delete;
  Members& operator=(const Members&) = delete;
  ~Members();

  // REQUIRES: no other thread. Errors: kResourceExhausted.
  absl::Status Fork(const std::function<void(LineStream*)>& body);
  // Returns once the program has called JoinParent. Errors: kUnavailable and
  // kFailedPrecondition (another release), which name the host;
  // kInvalidArgument, kCancelled, kResourceExhausted.
  absl::Status Launch(const Launcher& launcher, const Host& host,
                      const Call& call,
                      const std::function<bool()>& is_interrupted);

  size_t size() const { return members_.size(); }
  LineStream& stream(size_t member) { return members_[member].stream; }
  // Begins a message: "host NAME: ", or nothing for a forked member.
  const std::string& where(size_t member) const {
    return members_[member].where;
  }
  // Returns early if more has arrived on a stream.
  void Wait(int wait_ms) const;

 private:
  struct Member {
    pid_t pid;
    FileDescriptor socket;
    LineStream stream;
    std::string where;
  };

  absl::Status AwaitGreeting(const Launcher& launcher,
                             const std::function<bool()>& is_interrupted);
  // Returns its wait status.
  int KillLast();

  std::deque<Member> members_;
};

// The other end of Members::Launch.
struct Parent {
  LineStream stream;
  std::vector<std::string> settings;
};
// Errors: kUnavailable (no benchmark is at the standard streams).
absl::StatusOr<Parent> JoinParent();

}  // namespace whale::bench

#endif  // WHALE_BENCH_HOSTS_MEMBERS_H_
