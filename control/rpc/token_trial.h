// Chooses the token of a server's stream, and tries a new one before the server
// depends on it.
//
// A stream's token is checked again only at the next ticket key, at all servers
// at once. So a new token in the file is shown to the coordinator each second
// until it is accepted, and the stream stays open. Meanwhile the server keeps
// the old token, since on Kubernetes the files change in any order.
//
// Thread-safety: the functions are called by the thread that runs the streams.
// Included only by .cc files that use gRPC.
#ifndef WHALE_CONTROL_RPC_TOKEN_TRIAL_H_
#define WHALE_CONTROL_RPC_TOKEN_TRIAL_H_

#include <grpcpp/grpcpp.h>

#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "control/rpc/repeater.h"
#include "control/rpc/token_source.h"
#include "proto/control.pb.h"
#include "proto/directives.pb.h"

namespace whale::control {

class TokenTrial {
 public:
  // With a null source it does nothing.
  explicit TokenTrial(std::shared_ptr<TokenSource> source);

  // Has the source present the token for the next stream.
  void BeforeStream();
  // The stream of the process that sends `report` has brought a directive.
  void OnAccepted(std::shared_ptr<grpc::Channel> channel,
                  const proto::ServerReport& report);
  void OnStreamEnd(const grpc::Status& status);

 private:
  void TryTokenOfFile();
  // REQUIRES: mutex_ is held.
  void Use(const std::string& token, const std::string& of_file);

  const std::shared_ptr<TokenSource> source_;

  std::mutex mutex_;
  // All guarded by mutex_.
  std::string token_;         // of the newest stream
  std::string accepted_;      // last; empty: none was
  absl::Status refusal_;      // of the file's token
  bool was_refused_ = false;  // the last stream
  // Of the open stream, so that a load balancer picks the same coordinator.
  std::shared_ptr<grpc::Channel> channel_;
  proto::ShowTokenRequest process_;
  std::optional<Repeater> repeater_;  // last: uses all of the above
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_TOKEN_TRIAL_H_
