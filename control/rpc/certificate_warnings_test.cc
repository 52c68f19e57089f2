#include "control/rpc/certificate_warnings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>

namespace whale::control::certificate_warnings_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::StartsWith;

constexpr int64_t kDayS = 86'400;
constexpr int64_t kNowS = 1'893'456'000;  // 2030-01-01

void AddServer(uint32_t id, int64_t certificate_s, int64_t ca_s,
               proto::ClusterStatus* status) {
  proto::ServerReport* report = status->add_reports();
  report->set_server_id(id);
  report->set_certificate_expiry_s(certificate_s);
  report->set_ca_expiry_s(ca_s);
}

TEST(ExpiryWarnings, NoneWithoutTlsOrWithFourteenDaysLeft) {
  proto::ClusterStatus status;
  AddServer(1, 0, 0, &status);
  AddServer(2, kNowS + 14 * kDayS, kNowS + 14 * kDayS, &status);
  AddExpiryWarnings(nullptr, absl::FromUnixSeconds(kNowS), &status);
  EXPECT_THAT(status.warnings(), IsEmpty());
}

TEST(ExpiryWarnings, NameOwnersAndDates) {
  proto::ClusterStatus status;
  AddServer(1, kNowS + 13 * kDayS, kNowS + 99 * kDayS, &status);
  AddServer(2, kNowS - 60, kNowS + 99 * kDayS, &status);
  AddServer(3, kNowS + 13 * kDayS, kNowS + 99 * kDayS, &status);
  const absl::Time now = absl::FromUnixSeconds(kNowS);
  const Certificates own{.expiry = absl::InfiniteFuture(),
                         .ca_expiry = now + absl::Hours(1)};
  AddExpiryWarnings(&own, now, &status);
  EXPECT_THAT(
      status.warnings(),
      ElementsAre(
          StartsWith("the CA certificate of the leading coordinator "
                     "expires on 2030-01-01 at 01:00 UTC; "),
          StartsWith("the TLS certificate of server 2 expired on "
                     "2029-12-31 at 23:59 UTC, so new connections fail"),
          StartsWith("the TLS certificate of servers 1, 3 expires on "
                     "2030-01-14")));
}

TEST(WarnOfOtherCas, GoesByTheDigest) {
  proto::ClusterStatus status;
  const auto add = [&](uint64_t digest, int64_t ca_s, bool alive = true) {
    proto::ServerEntry* server = status.mutable_map()->add_servers();
    server->set_server_id(status.map().servers_size());
    server->set_alive(alive);
    AddServer(server->server_id(), kNowS, ca_s, &status);
    status.mutable_reports()->rbegin()->set_ca_digest(digest);
  };
  const Certificates own{.ca_expiry = absl::FromUnixSeconds(kNowS),
                         .ca_digest = 7};
  add(7, kNowS + kDayS);  // renewed
  add(0, 0);              // without TLS
  add(8, kNowS, /*alive=*/false);
  proto::GatewayReport* gateway = status.add_gateways()->mutable_report();
  WarnOfOtherCas(own, &status);
  EXPECT_THAT(status.warnings(), IsEmpty());
  add(8, kNowS);
  add(9, kNowS + kDayS);
  gateway->set_host("h");
  gateway->set_ca_digest(8);
  WarnOfOtherCas(own, &status);
  EXPECT_THAT(status.warnings(),
              ElementsAre(StartsWith(
                  "the CAs of server 4, server 5, the gateway on h differ")));
}

}  // namespace
}  // namespace whale::control::certificate_warnings_test
