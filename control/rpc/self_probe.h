// Sends calls through a coordinator's own gRPC server while clients keep it
// busy, to measure its backlog (backlog.h). It does nothing while they do not.
//
// Thread-safety: NoteLoad from any thread, also before Start and after Stop.
#ifndef WHALE_CONTROL_RPC_SELF_PROBE_H_
#define WHALE_CONTROL_RPC_SELF_PROBE_H_

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>

namespace whale::control {

class SelfProbe {
 public:
  // Runs on the probe's thread. `call` returns when the server has replied.
  using Measure = std::function<void(const std::function<void()>& call)>;

  ~SelfProbe() { Stop(); }

  // Call Stop before `server` shuts down.
  void Start(grpc::Server* server, Measure measure);
  void Stop();
  // A client has connected, or made a call.
  void NoteLoad();

 private:
  void Run(const Measure& measure);
  void Call();

  grpc::Server* server_ = nullptr;
  std::shared_ptr<grpc::Channel> channel_;  // of the probe's thread
  std::atomic<uint32_t> load_ = 0;

  std::mutex mutex_;
  std::condition_variable changed_;
  bool is_wanted_ = false;    // guarded by mutex_
  bool is_stopping_ = false;  // guarded by mutex_
  std::thread thread_;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_SELF_PROBE_H_
