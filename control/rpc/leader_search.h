// Finds the leading coordinator while the known one does not reply. A lost host
// closes no connection, so the alternative is to wait for a timeout.
//
// gRPC stays behind this header.
#ifndef WHALE_CONTROL_RPC_LEADER_SEARCH_H_
#define WHALE_CONTROL_RPC_LEADER_SEARCH_H_

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "absl/time/time.h"
#include "control/rpc/security.h"
#include "proto/control.pb.h"

namespace grpc {
class Channel;
class ClientContext;
class Status;
}  // namespace grpc

namespace whale::control {

// A reply that takes so much longer than it should is late.
inline constexpr absl::Duration kLateReply = absl::Milliseconds(300);

// The call that asks one coordinator whether it leads. Servers have their own,
// which the SDK must not link (proto/CMakeLists.txt).
using LeaderCall = grpc::Status (*)(const std::shared_ptr<grpc::Channel>&,
                                    grpc::ClientContext*, proto::LeaderReply*);
grpc::Status CallGetLeader(const std::shared_ptr<grpc::Channel>& channel,
                           grpc::ClientContext* context,
                           proto::LeaderReply* reply);

// Asks single coordinators whether they lead.
// Thread-safety: one thread at a time, except Cancel.
class LeaderCalls {
 public:
  explicit LeaderCalls(const ClientSecurity& security);
  ~LeaderCalls();

  // Returns the coordinator's term; 0 if it does not lead, or does not reply.
  uint64_t TermOf(const std::string& address, LeaderCall call,
                  absl::Duration timeout);
  // Returns true if the coordinator replies, be it with a refusal.
  // `refuses_token`: it does not know the caller's token.
  bool Replies(const std::string& address, absl::Duration timeout,
               proto::LeaderReply* reply = nullptr,
               bool* refuses_token = nullptr);
  // Ends the call under way, and all later ones.
  void Cancel();

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

// Thread-safety: all functions from any thread. `on_found` runs on a thread of
// this class, which holds no lock then.
class LeaderSearch {
 public:
  using OnFound =
      std::function<void(const std::string& address, uint64_t term)>;

  LeaderSearch(std::vector<std::string> coordinators,
               const ClientSecurity& security, LeaderCall call,
               OnFound on_found);
  ~LeaderSearch();

  // A reply of `silent` is late in `delay`. From then on, or from an earlier
  // such time, the others are asked again and again.
  void Expect(const std::string& silent, absl::Duration delay);
  // A leader has replied.
  void End();

 private:
  using Time = std::chrono::steady_clock::time_point;

  void Run();
  void AskOthers(const std::string& silent, absl::Duration timeout);

  const std::vector<std::string> coordinators_;
  const LeaderCall call_;
  const OnFound on_found_;
  LeaderCalls calls_;

  std::mutex mutex_;
  std::condition_variable changed_;
  Time late_at_ = Time::max();  // guarded by mutex_
  std::string silent_;          // guarded by mutex_
  bool stopping_ = false;       // guarded by mutex_
  std::thread thread_;          // last: uses all of the above
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_LEADER_SEARCH_H_
