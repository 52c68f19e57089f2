// A client of the floor that has the shape of Whale's: a socket for each
// server, behind one epoll descriptor. The key decides where a put goes, and
// all gets go to one server.
#include <functional>
#include <utility>
#include <vector>

#include "bench/deployed/driver/connection.h"
#include "bench/deployed/driver/poller.h"
#include "common/status_macros.h"

namespace whale::bench::deployed {
namespace {

class SpreadConnection final : public Connection {
 public:
  explicit SpreadConnection(size_t read_server) : read_server_(read_server) {}

  absl::Status Add(std::unique_ptr<Connection> server) {
    WHALE_RETURN_IF_ERROR(poller_.Add(server->descriptor(), servers_.size()));
    servers_.push_back(std::move(server));
    return absl::OkStatus();
  }

  int descriptor() const override { return poller_.descriptor(); }

  void Start(const Request& request) override {
    const size_t server = request.is_put
                              ? std::hash<std::string_view>()(request.key)
                              : read_server_;
    servers_[server % servers_.size()]->Start(request);
  }

  absl::StatusOr<int64_t> Flush() override {
    for (const auto& server : servers_) {
      WHALE_RETURN_IF_ERROR(server->Flush().status());
    }
    return kMaxIdleNs;
  }

  absl::Status Receive() override {
    for (const epoll_event& event : poller_.Wait(0)) {
      WHALE_RETURN_IF_ERROR(servers_[event.data.u32]->Receive());
    }
    return absl::OkStatus();
  }

 private:
  const size_t read_server_;
  Poller poller_;
  std::vector<std::unique_ptr<Connection>> servers_;
};

}  // namespace

Connected ConnectSpread(const Endpoint& endpoint, const Done& done) {
  auto spread = std::make_unique<SpreadConnection>(endpoint.client);
  Endpoint one = endpoint;
  for (; one.port < endpoint.port + endpoint.servers; ++one.port) {
    WHALE_ASSIGN_OR_RETURN(auto server, ConnectResp(one, done));
    WHALE_RETURN_IF_ERROR(spread->Add(std::move(server)));
  }
  return spread;
}

}  // namespace whale::bench::deployed
