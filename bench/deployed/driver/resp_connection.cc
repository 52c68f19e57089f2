// A client of the Redis protocol. SETs that are sent together share one WAIT,
// in the same packet.
#include <poll.h>

#include <deque>
#include <utility>
#include <vector>

#include "bench/deployed/driver/connection.h"
#include "bench/deployed/driver/resp.h"
#include "bench/deployed/driver/tls_stream.h"
#include "common/status_macros.h"

namespace whale::bench::deployed {
namespace {

constexpr std::string_view kOkReply = "+OK\r\n";
constexpr std::string_view kWaitReply = ":2\r\n";

absl::Status Unexpected(std::string_view reply) {
  return absl::UnknownError("unexpected reply: " +
                            std::string(reply.substr(0, reply.find('\r'))));
}

absl::Status CheckGet(std::string_view reply, std::string_view value) {
  if (!reply.starts_with('$') || reply.starts_with("$-"))
    return Unexpected(reply);
  reply.remove_prefix(reply.find('\n') + 1);
  reply.remove_suffix(2);
  return CheckValue(reply, value);
}

class RespConnection final : public Connection {
 public:
  RespConnection(TlsStream stream, bool waits, Done done)
      : stream_(std::move(stream)), done_(std::move(done)) {
    if (waits) AppendCommand({"WAIT", "2", "0"}, wait_);
  }

  int descriptor() const override { return stream_.descriptor(); }

  void Start(const Request& request) override {
    if (request.is_put) {
      AppendCommand({"SET", request.key, request.value}, output_);
      needs_wait_ = !wait_.empty();
    } else {
      AppendCommand({"GET", request.key}, output_);
    }
    sent_.push_back({request.is_put ? Command::kSet : Command::kGet, request.id,
                     request.value});
  }

  absl::StatusOr<int64_t> Flush() override {
    if (std::exchange(needs_wait_, false)) {
      output_ += wait_;
      sent_.push_back({Command::kWait});
    }
    WHALE_RETURN_IF_ERROR(stream_.Send(output_));
    output_.clear();
    return kMaxIdleNs;
  }

  absl::Status Receive() override {
    WHALE_RETURN_IF_ERROR(stream_.Receive());
    std::string_view rest = stream_.input();
    for (auto reply = TakeMessage(rest); !reply.empty();
         reply = TakeMessage(rest)) {
      if (sent_.empty()) return Unexpected(reply);
      OnReply(sent_.front(), reply);
      sent_.pop_front();
    }
    stream_.input().erase(0, stream_.input().size() - rest.size());
    return absl::OkStatus();
  }

 private:
  enum class Command { kGet, kSet, kWait };
  struct Sent {
    Command command;
    uint32_t id = 0;
    std::string_view value = {};
  };

  void OnReply(const Sent& sent, std::string_view reply) {
    if (sent.command == Command::kGet) {
      done_(sent.id, CheckGet(reply, sent.value));
    } else if (sent.command == Command::kWait) {
      for (const uint32_t id : unreplicated_) {
        done_(id, reply == kWaitReply ? absl::OkStatus() : Unexpected(reply));
      }
      unreplicated_.clear();
    } else if (reply != kOkReply) {
      done_(sent.id, Unexpected(reply));
    } else if (wait_.empty()) {
      done_(sent.id, absl::OkStatus());
    } else {
      unreplicated_.push_back(sent.id);
    }
  }

  TlsStream stream_;
  Done done_;
  std::string wait_;
  std::string output_;
  bool needs_wait_ = false;
  std::deque<Sent> sent_;
  std::vector<uint32_t> unreplicated_;
};

absl::Status Authenticate(TlsStream& stream, std::string_view token) {
  std::string command;
  AppendCommand({"AUTH", token}, command);
  WHALE_RETURN_IF_ERROR(stream.Send(command));
  while (!stream.input().ends_with('\n')) {
    WHALE_RETURN_IF_ERROR(stream.Await(POLLIN));
    WHALE_RETURN_IF_ERROR(stream.Receive());
  }
  const std::string reply = std::exchange(stream.input(), {});
  return reply == kOkReply ? absl::OkStatus() : Unexpected(reply);
}

}  // namespace

Connected ConnectResp(const Endpoint& endpoint, const Done& done) {
  WHALE_ASSIGN_OR_RETURN(auto stream,
                         TlsStream::Dial(endpoint.tls, endpoint.port));
  if (!endpoint.token.empty()) {
    WHALE_RETURN_IF_ERROR(Authenticate(stream, endpoint.token));
  }
  return std::make_unique<RespConnection>(std::move(stream), endpoint.waits,
                                          done);
}

}  // namespace whale::bench::deployed
