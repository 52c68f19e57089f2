// A client of Whale's C++ SDK.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bench/deployed/driver/connection.h"
#include "common/status_macros.h"
#include "whale/client.h"

namespace whale::bench::deployed {
namespace {

class SdkConnection final : public Connection {
 public:
  SdkConnection(std::unique_ptr<Client> client, Done done)
      : client_(std::move(client)), done_(std::move(done)) {}

  int descriptor() const override { return client_->descriptor(); }

  void Start(const Request& request) override {
    if (request.is_put) {
      client_->PutAsync(
          request.key, request.value, {},
          [this, id = request.id](const absl::StatusOr<WriteResult>& put) {
            done_(id, put.status());
          });
      return;
    }
    client_->GetAsync(
        request.key, {},
        [this, id = request.id,
         value = request.value](const absl::StatusOr<ReadResult>& got) {
          done_(id, got.ok() ? CheckValue(got->value, value) : got.status());
        });
  }

  absl::StatusOr<int64_t> Flush() override {
    return std::min(absl::ToInt64Nanoseconds(client_->PrepareWait()),
                    kMaxIdleNs);
  }

  absl::Status Receive() override {
    client_->Poll();
    return absl::OkStatus();
  }

  bool RunOwnLoop(int64_t max_ns) override {
    if (client_->in_flight() == 0) return false;
    client_->Poll(absl::Nanoseconds(max_ns));
    return true;
  }

 private:
  std::unique_ptr<Client> client_;
  Done done_;
};

}  // namespace

Connected ConnectSdk(const Endpoint& endpoint, const Done& done) {
  ClientOptions options = {
      .coordinators = {absl::StrCat("127.0.0.1:", endpoint.port)},
      .timeout = absl::Seconds(50),  // a stall is to count as latency
      .token = endpoint.token};
  if (!endpoint.access.empty()) {
    options.tls_ca_file = endpoint.access + "/ca.pem";
    options.tls_certificate_file = endpoint.access + "/cert.pem";
    options.tls_key_file = endpoint.access + "/key.pem";
  }
  WHALE_ASSIGN_OR_RETURN(auto client, Client::Connect(options));
  return std::make_unique<SdkConnection>(std::move(client), done);
}

}  // namespace whale::bench::deployed
