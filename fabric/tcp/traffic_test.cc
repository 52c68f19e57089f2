#include "fabric/tcp/traffic.h"

#include <poll.h>

#include <array>
#include <memory>
#include <utility>

#include "common/clock.h"
#include "fabric/shm/test_support.h"
#include "fabric/tcp/tcp_fabric.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::fabric::tcp::traffic_test {
namespace {

using shm::Party;

std::unique_ptr<Fabric> Open(TcpOptions options) {
  auto fabric = CreateTcpFabric(options);
  EXPECT_TRUE(fabric.ok()) << fabric.status();
  return *std::move(fabric);
}

// A peer that accepts the sender, and what the sender needs to write to it.
struct Backup {
  Party party{Open({.listen_address = "127.0.0.1:0"})};
  ConnectionId connection;
};

Traffic TrafficOf(Party& party) {
  return dynamic_cast<TrafficCounter&>(party.fabric()).traffic();
}

void Connect(Party& sender, Backup& backup) {
  Party& peer = backup.party;
  backup.connection = sender.fabric().Connect(peer.fabric().address(), {});
  const size_t before = sender.seen().size();
  while (sender.seen().size() == before) {
    sender.Poll();
    peer.Poll();
    for (const Party::Seen& seen : peer.seen()) {
      if (seen.event.kind != EventKind::kConnectRequest) continue;
      peer.fabric().Accept(seen.event.connection, {});
      peer.seen().clear();
      break;
    }
  }
  ASSERT_EQ(sender.seen().back().event.kind, EventKind::kConnected);
}

TEST(TcpTraffic, BatchTakesOneSendPerBackup) {
  Party sender(Open({}));
  std::array<Backup, 2> backups;
  for (Backup& backup : backups) Connect(sender, backup);
  constexpr int kTurns = 10;
  for (int turn = 0; turn < kTurns; ++turn) {
    for (Backup& backup : backups) {
      // As a delivery: records, the cell, and a flush of both.
      std::array<WorkRequest, 10> batch;
      for (size_t i = 0; i < batch.size(); ++i) {
        batch[i] = sender.Write(backup.party.grant(), i * 256, 256, i);
        batch[i].signaled = i + 1 == batch.size();
      }
      batch.back().opcode = Opcode::kRemoteFlush;
      ASSERT_EQ(sender.fabric().Post(backup.connection, batch),
                PostResult::kOk);
    }
    sender.seen().clear();
    while (sender.seen().size() < backups.size()) {
      sender.Poll();
      for (Backup& backup : backups) backup.party.Poll();
    }
  }
  EXPECT_EQ(TrafficOf(sender).batches, kTurns * backups.size());
  EXPECT_EQ(TrafficOf(sender).sends, kTurns * backups.size());
  // Answers are no batches.
  EXPECT_EQ(TrafficOf(backups[0].party).sends, 0u);
}

TEST(TcpTraffic, AnswerToAWriteEndsWaitAndCountsAsServed) {
  Party sender(Open({}));
  Backup backup;
  Connect(sender, backup);
  Fabric& receiver = backup.party.fabric();
  backup.party.Poll();
  EXPECT_EQ(receiver.served(), 0u);
  WorkRequest write = sender.Write(backup.party.grant(), 0, 256, 1);
  write.signaled = true;
  ASSERT_EQ(sender.fabric().Post(backup.connection, {&write, 1}),
            PostResult::kOk);
  sender.fabric().FlushMessages();
  receiver.Wait(INT64_MAX);
  EXPECT_EQ(receiver.served(), 1u);
  backup.party.Poll();
  EXPECT_EQ(receiver.served(), 1u);
}

// A pause of this thread may bring a look, but not each time.
TEST(TcpTraffic, OnlyThePollAfterAWaitOrAHintSkipsItsLook) {
  Party party(Open({}));
  std::array<Event, 4> events;
  const auto looks_of_poll = [&] {
    const uint64_t before = TrafficOf(party).looks;
    party.fabric().Poll(events);
    return TrafficOf(party).looks - before;
  };
  constexpr uint64_t kRounds = 1000;
  uint64_t looks = 0;
  for (uint64_t round = 0; round < kRounds; ++round) {
    party.fabric().Wait(0);
    looks += looks_of_poll();
    ASSERT_EQ(looks_of_poll(), 1u);
    party.fabric().SkipNextLook();
    looks += looks_of_poll();
  }
  EXPECT_LT(looks, kRounds / 2);
}

TEST(TcpTraffic, OldLookDoesNotStandInForANewOne) {
  Party sender(Open({}));
  Backup backup;
  Connect(sender, backup);
  Fabric& receiver = backup.party.fabric();
  backup.party.Poll();
  const int64_t old_at_ns = BootClock().NowNs() + 1'000'000;
  WorkRequest write = sender.Write(backup.party.grant(), 0, 256, 1);
  write.signaled = true;
  ASSERT_EQ(sender.fabric().Post(backup.connection, {&write, 1}),
            PostResult::kOk);
  sender.fabric().FlushMessages();
  pollfd source{.fd = receiver.descriptor(), .events = POLLIN};
  ASSERT_EQ(poll(&source, 1, 600'000), 1);
  while (BootClock().NowNs() < old_at_ns) sender.Poll();
  receiver.SkipNextLook();
  backup.party.Poll();
  EXPECT_EQ(receiver.served(), 1u);
}

}  // namespace
}  // namespace whale::fabric::tcp::traffic_test
