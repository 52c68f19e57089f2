// The floor of a replicated put over TCP on this machine: the messages that no
// store can avoid, and nothing else. Values are not even stored.
//
// The client sends all values that are in flight with one system call. The
// primary passes them on to each backup. Each backup answers with one byte, and
// then the primary does. Each process knows which socket comes next, so it
// needs no epoll.
//
// Thread-safety: each Run function belongs to one process, which was forked
// after Connect. Ownership: owns the sockets; the options outlive it.
#ifndef WHALE_BENCH_FLOOR_TCP_FLOOR_H_
#define WHALE_BENCH_FLOOR_TCP_FLOOR_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/floor/floor.h"
#include "common/adaptive_spin.h"
#include "common/clock.h"
#include "common/file_descriptor.h"

namespace whale::bench::floor {

class TcpFloor {
 public:
  explicit TcpFloor(const FloorOptions& options);

  // Makes all connections, on the loopback address. Errors: those of the
  // system.
  absl::Status Connect();
  // Both return after Disconnect.
  void RunPrimary();
  void RunBackup(uint32_t index);
  // Errors: kUnavailable (a connection broke).
  absl::StatusOr<ycsb::PhaseResult> RunClient();
  // Ends the connections in all processes.
  void Disconnect();

 private:
  struct Line {
    FileDescriptor asks;
    FileDescriptor answers;
  };

  // All return false if a connection has ended.
  bool Send(const FileDescriptor& socket, size_t bytes);
  bool Receive(const FileDescriptor& socket, size_t bytes);
  bool Put(uint64_t count, Histogram* latency_ns);

  const FloorOptions& options_;
  std::string batch_;
  std::vector<Line> lines_;  // primary to each backup, then client to primary
  BootClock clock_;
  AdaptiveSpin spin_;
};

}  // namespace whale::bench::floor

#endif  // WHALE_BENCH_FLOOR_TCP_FLOOR_H_
