// How a benchmark starts a program on another host.
//
// The launcher, such as ssh, only ever starts `sh`, which reads the quoted
// command from its input. So it does not matter whether the launcher passes its
// arguments through a shell. bench/cluster/remote.py follows the same rules.
//
// Thread-safety: plain values.
#ifndef WHALE_BENCH_HOSTS_LAUNCHER_H_
#define WHALE_BENCH_HOSTS_LAUNCHER_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace whale::bench {

struct Host {
  std::string name;     // for the launcher
  std::string address;  // at which other hosts reach it
};

// Takes [USER@]NAME[=ADDRESS]. Errors: kInvalidArgument.
absl::StatusOr<Host> ParseBenchHost(const std::string& text);

struct Launcher {
  // For the local shell.
  std::string command =
      "ssh -T -o BatchMode=yes -o ConnectTimeout=10 -o ServerAliveInterval=10 "
      "{host}";
  std::string program;  // on the hosts; empty: the path of this one

  std::string Program() const;
  // Errors: kInvalidArgument (the command has no {host}).
  absl::StatusOr<std::string> CommandFor(const Host& host) const;
  // What the remote shell reads. It enters this working directory if the host
  // has it.
  std::string Script(const std::vector<std::string>& arguments) const;
};

}  // namespace whale::bench

#endif  // WHALE_BENCH_HOSTS_LAUNCHER_H_
