// A core, a map, and three servers that a test controls.
#ifndef WHALE_CLIENT_TESTING_CORE_FIXTURE_H_
#define WHALE_CLIENT_TESTING_CORE_FIXTURE_H_

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/core/core.h"
#include "client/testing/fake_server.h"

namespace whale::client {

inline constexpr int64_t kMs = 1'000'000;
inline constexpr int64_t kSecond = 1'000 * kMs;

// Counts the core's requests to the coordinator.
class FakeMapSource final : public MapSource {
 public:
  void RequestMap(uint64_t known_version) override { ++maps_asked; }
  void RequestTicket(const proto::GetTicketRequest& request) override {
    ++tickets_asked;
    ticket_request = request;
  }

  int maps_asked = 0;
  int tickets_asked = 0;
  proto::GetTicketRequest ticket_request;  // the last one
};

// The outcome of an operation, once there is one.
using Outcome = std::optional<OperationResult>;

class CoreTest : public ::testing::Test {
 protected:
  static constexpr uint32_t kCredits = 8;
  static constexpr uint64_t kClient = 77;
  static constexpr uint64_t kSession = wire::SessionOf(kClient, 1);
  static constexpr int64_t kRenewAfterNs = 900 * kSecond;
  int64_t renew_after_ns_ = kRenewAfterNs;

  CoreTest() { StartCore(CoreOptions()); }

  // Replaces the core by a new one, which has no map and no ticket.
  void StartCore(const CoreOptions& options);
  // Servers 1, 2, 3; server 1 is primary of every shard.
  proto::ClusterMap MakeMap(uint64_t version, uint64_t epoch,
                            std::vector<uint32_t> members = {1, 2, 3},
                            int shards = 1) const;
  // The coordinator's answer to a question for a ticket.
  void GiveTicket(uint64_t client = kClient,
                  wire::Role role = wire::Role::kWriter, uint32_t key = 1);
  // Gives the core a map and a ticket, and lets it connect to server 1 and
  // open its session there with a write that is answered.
  void Ready();

  std::shared_ptr<Outcome> Submit(const Operation& operation);
  std::shared_ptr<Outcome> Put(std::string_view key, std::string_view value,
                               int64_t timeout_ns = 5 * kSecond);
  std::shared_ptr<Outcome> Get(std::string_view key,
                               int64_t timeout_ns = 5 * kSecond);

  // Steps until the core neither sends nor finishes anything more.
  void Run();
  void Advance(int64_t ns);
  // Returns the requests sent since the last call. Answers those for sessions
  // and tickets itself, unless `answer_sessions_` is false.
  std::vector<SentRequest> Take();
  // Returns the only request sent since the last call.
  SentRequest TakeOne();

  void Reply(const SentRequest& request, wire::Result result,
             uint64_t version = 0, std::string_view value = {});
  void ReplyFrom(uint64_t epoch, const SentRequest& request,
                 wire::Result result, uint64_t version = 0);
  // Advances the clock in small steps until the core sends a request.
  SentRequest TakeRetry();

  static constexpr char kUuid[] = "sixteen bytes id";

  VirtualClock clock_;
  FakeFabric fabric_;
  FakeMapSource maps_;
  std::unique_ptr<Core> core_;
  bool answer_sessions_ = true;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_TESTING_CORE_FIXTURE_H_
