// A server, and peers that send what they must not, or at the wrong time.
#include <cstring>
#include <string>
#include <utility>
#include <vector>

#include "common/hash.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "logstore/log.h"
#include "logstore/metadata_record.h"
#include "replica/cells.h"
#include "sim/server_fixture.h"

namespace whale::sim::server_peers_test {
namespace {

using fabric::ConnectionId;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr size_t kPairBytes = 2 * logstore::kCellBytes;

// The server is 2, and a backup; its primary is made here.
class BackupTest : public ServerTest {
 protected:
  BackupTest() : ServerTest(2), primary_(&world_, &network_, 1) {
    directive_ = Directive();
    proto::Peer* peer = directive_.add_peers();
    peer->set_server_id(1);
    peer->set_incarnation(kPeerIncarnation);
    peer->set_fabric_address("sim:1");
    server_.OnDirective(directive_);
    Run(kMillisecond);
    chain_ = primary_.Connect(2, PeerHello(wire::Purpose::kChain));
    Run(kMillisecond);
  }

  wire::Hello PeerHello(wire::Purpose purpose) const {
    return TestPeerHello(server_, purpose, 1, kPeerIncarnation);
  }
  wire::PeerHeader Header(wire::PeerMessageType type, uint64_t epoch) const {
    return {.type = type, .epoch = epoch};
  }
  wire::PrimaryReady PrimaryReady(uint64_t epoch) {
    wire::PrimaryReady message{};
    message.header = Header(wire::PeerMessageType::kPrimaryReady, epoch);
    message.commit_cells = primary_.Grant(0, kPairBytes);
    message.progress_cells = primary_.Grant(kPairBytes, kPairBytes);
    return message;
  }
  // The server has taken PrimaryReady: it tells its progress.
  bool TellsProgress(uint64_t epoch) {
    return replica::NewestWhole<replica::ProgressCell>(
               primary_.memory() + kPairBytes, Epoch(epoch))
        .has_value();
  }

  proto::Directive directive_;
  Neighbour primary_;
  ConnectionId chain_;
};

TEST_F(BackupTest, MessagesOfEndedEpochsDoNotPushOutThoseOfTheNext) {
  for (int i = 0; i < 5000; ++i) {
    primary_.Send(chain_, BytesOf(Header(wire::PeerMessageType::kWake, 1)));
  }
  primary_.Send(chain_, BytesOf(PrimaryReady(2)));
  for (int i = 0; i < 5000; ++i) {
    primary_.Send(chain_, BytesOf(Header(wire::PeerMessageType::kWake, 2)));
  }
  Run(10 * kMillisecond);
  primary_.Poll();
  Activate(directive_, 2, {1, 2});
  Run(100 * kMillisecond);
  EXPECT_TRUE(TellsProgress(2));
  EXPECT_THAT(Report().dead_peers(), IsEmpty());
}

TEST_F(BackupTest, MessageThatMakesNoSenseEndsTheEpoch) {
  const std::string good = BytesOf(PrimaryReady(2));
  wire::PrimaryReady no_cells = PrimaryReady(2);
  no_cells.progress_cells.length_bytes = kPairBytes - 1;
  wire::PeerHeader grants = Header(wire::PeerMessageType::kSegmentGrants, 2);
  grants.count = 3;  // and none follow
  primary_.Poll();
  Activate(directive_, 2, {1, 2});
  EXPECT_THAT(Report().dead_peers(), IsEmpty());
  for (const std::string& bad :
       {good.substr(0, good.size() - 1), BytesOf(no_cells), BytesOf(grants),
        BytesOf(Header(wire::PeerMessageType{99}, 2)), good.substr(0, 4)}) {
    const uint64_t before = server_.server()->counters().bad_messages;
    primary_.Send(chain_, bad);
    Run(100 * kMillisecond);
    EXPECT_EQ(server_.server()->counters().bad_messages, before + 1);
    EXPECT_THAT(Report().dead_peers(), ElementsAre(1));
  }
  EXPECT_THAT(server_.warning(), HasSubstr("server 1"));
}

// The coordinator grants a lease for another shard of this server, and says in
// the same breath that this one's epoch ends. A write to a peer is in flight,
// so the epoch is not over with this turn.
TEST_F(BackupTest, LeaseDoesNotCountForAShardWhoseEpochEnds) {
  primary_.Poll();
  Activate(directive_, 2, {1, 2});
  Neighbour client(&world_, &network_, 101);
  const ConnectionId connection =
      client.Connect(2, TestClientHello(server_, 1));
  wire::Request get{};
  get.type = wire::RequestType::kGet;
  get.key_bytes = 1;
  get.epoch = 2;
  size_t answers = 0;
  const auto answer = [&] {
    ++answers;
    EXPECT_TRUE(
        client.RunUntil([&] { return client.messages().size() == answers; }));
    wire::Reply reply;
    std::memcpy(&reply, client.messages().back().data(), sizeof(reply));
    return reply.result;
  };
  // The get and the directive arrive together, before the server's next turn.
  const auto told_while_asked = [&](const proto::Directive& directive) {
    client.Send(connection, BytesOf(get) + "k");
    Run(Network().max_delay_ns);
    server_.OnDirective(directive);
    return answer();
  };

  network_.CutLink(2, 1);
  primary_.Send(chain_, BytesOf(PrimaryReady(2)));
  Run(20 * kMillisecond);  // it has tried to tell its progress
  directive_.mutable_shards()->Clear();
  proto::ShardDirective* shard = directive_.add_shards();
  shard->set_step(proto::STEP_ACTIVATE);
  shard->set_epoch(2);
  shard->set_has_one_clock(true);
  directive_.set_lease_us(1'000'000);
  directive_.set_lease_for_sequence(Report().sequence());
  EXPECT_EQ(told_while_asked(directive_), wire::Result::kNotFound);
  shard->set_step(proto::STEP_STOP);
  shard->set_epoch(3);
  shard->add_members(1);
  shard->add_member_incarnations(kPeerIncarnation);
  directive_.set_lease_for_sequence(Report().sequence());
  EXPECT_NE(told_while_asked(directive_), wire::Result::kNotFound);
  EXPECT_EQ(Report().shards(0).phase(), proto::SHARD_ACTIVE);  // not drained
}

// A change is given up after this server has sealed for it, and restarted: a
// write of the epoch before may be in flight to one that has not.
TEST_F(BackupTest, WhoSealedForAChangeThatWasGivenUpHasNotStoppedForTheNext) {
  primary_.Poll();
  Activate(directive_, 2, {1, 2});
  network_.CutLink(2, 1);
  primary_.Send(chain_, BytesOf(PrimaryReady(2)));
  Run(20 * kMillisecond);  // it has tried to tell its progress
  directive_.mutable_shards()->Clear();
  proto::ShardDirective* shard = directive_.add_shards();
  for (const uint32_t member : {1, 2}) {
    shard->add_members(member);
    shard->add_member_incarnations(kPeerIncarnation);
  }
  const auto told = [&](proto::ShardStep step, uint64_t epoch) {
    shard->set_step(step);
    shard->set_epoch(epoch);
    server_.OnDirective(directive_);
    Run(10 * kMillisecond);
    EXPECT_EQ(Report().shards(0).ended_epoch(), epoch);
    return Report().shards(0).phase();
  };
  EXPECT_EQ(told(proto::STEP_SEAL, 3), proto::SHARD_SEALED);
  EXPECT_EQ(told(proto::STEP_STOP, 4), proto::SHARD_ADOPTED);
  EXPECT_EQ(told(proto::STEP_SEAL, 4), proto::SHARD_SEALED);
  EXPECT_EQ(told(proto::STEP_SEAL, 4), proto::SHARD_SEALED);
}

// The primary of a later epoch uses the memory again that what is in flight to
// an excluded server is read from.
TEST_F(BackupTest, WhatIsUnreadableIsDamageOnlyInAConfirmedEpoch) {
  primary_.Poll();
  Activate(directive_, 2, {1, 2});
  replica::StoreOwnCell(server_.pool()->Area(ShardId(0)).delivery_cells,
                        replica::DeliveryCell{.epoch = 2,
                                              .delivered = kSegmentBytes + 64,
                                              .committed = kSegmentBytes,
                                              .sequence = 1});
  Run(kSecond);
  EXPECT_FALSE(Report().shards(0).damaged());
  replica::StoreOwnCell(
      primary_.memory(),
      replica::EpochCell{.ended_epoch = 2, .active_epoch = 2, .sequence = 1});
  primary_.Send(chain_,
                BytesOf(wire::EpochCells{
                    .header = Header(wire::PeerMessageType::kEpochCells, 2),
                    .cells = primary_.Grant(0, kPairBytes)}));
  Run(kSecond);
  EXPECT_TRUE(Report().shards(0).damaged());
}

// A hole of the last epoch whose record the primary sends by value in this one:
// the chain passes it over, and may be first.
TEST_F(BackupTest, TheChainSaysNothingOfWhatIsStillToBeDelivered) {
  primary_.Poll();
  Activate(directive_, 2, {1, 2});
  const logstore::ShardArea area = server_.pool()->Area(ShardId(0));
  const logstore::Log log(server_.pool(), ShardId(0));
  const std::string key = "key";
  const std::string value(200, 'v');
  struct {
    logstore::RecordHeader header;
    char body[208];
  } record{};
  record.header.magic = logstore::MagicOf(ShardId(0));
  record.header.type = logstore::RecordType::kPut;
  record.header.epoch_low = 2;
  record.header.key_bytes = key.size();
  record.header.value_bytes = value.size();
  record.header.lsn = kSegmentBytes;
  std::memcpy(record.body, (key + value).data(), key.size() + value.size());
  record.header.checksum = logstore::ChecksumInPlace(
      reinterpret_cast<const std::byte*>(&record.header));
  const uint64_t end = kSegmentBytes + logstore::RecordBytes(record.header);
  const auto deliver = [&](uint64_t epoch, uint64_t ring_position) {
    replica::DeliveryCell cell{.epoch = epoch,
                               .delivered = end,
                               .committed = kSegmentBytes,
                               .ring_position = ring_position,
                               .sequence = 1};
    replica::StoreOwnCell(area.delivery_cells, cell);
    Run(100 * kMillisecond);
  };
  const logstore::MetadataRecord metadata =
      logstore::MakeMetadataRecord(record.header, HashKey(key));
  for (std::byte* ring : area.rings) {
    std::memcpy(ring, &metadata, sizeof(metadata));
  }
  deliver(2, 1);
  ASSERT_EQ(Report().shards(0).holes_size(), 1);

  directive_.mutable_shards()->Clear();
  proto::ShardDirective* shard = directive_.add_shards();
  for (const uint32_t member : {1, 2}) {
    shard->add_members(member);
    shard->add_member_incarnations(kPeerIncarnation);
  }
  shard->set_epoch(3);
  for (const auto step : {proto::STEP_STOP, proto::STEP_SEAL}) {
    shard->set_step(step);
    server_.OnDirective(directive_);
    Run(10 * kMillisecond);
  }
  ASSERT_EQ(Report().shards(0).phase(), proto::SHARD_SEALED);
  shard->set_step(proto::STEP_ACTIVATE);
  shard->set_committed(end);
  shard->set_start(end);
  for (const auto& [epoch, start] :
       {std::pair{2, kSegmentBytes}, std::pair{3, end}}) {
    proto::EpochStart* added = shard->add_history();
    added->set_epoch(epoch);
    added->set_start(start);
  }
  shard->mutable_policy()->set_window_bytes(1 << 20);
  shard->mutable_policy()->set_by_value_max_bytes(4096);
  server_.OnDirective(directive_);
  Run(10 * kMillisecond);
  ASSERT_EQ(Report().shards(0).phase(), proto::SHARD_ACTIVE);
  replica::StoreOwnCell(
      area.chain_cells,
      replica::ChainCell{.epoch = 3, .sent_upto = end, .sequence = 1});
  Run(kSecond);
  EXPECT_FALSE(Report().shards(0).damaged());
  std::memcpy(log.At(Lsn(kSegmentBytes)), &record, sizeof(record));
  deliver(3, 0);
  Run(kSecond);
  EXPECT_EQ(Report().shards(0).durable(), end);
}

// With one peer 12 of the 24 connections are for servers, and one for
// operators.
TEST_F(BackupTest, ClientsDoNotTakeTheConnectionsOfServers) {
  Neighbour clients(&world_, &network_, 101);
  std::vector<ConnectionId> connections;
  for (uint64_t client = 1; client <= 11; ++client) {
    connections.push_back(clients.Connect(2, TestClientHello(server_, client)));
  }
  const wire::Hello hello = TestClientHello(server_, 13);
  EXPECT_THAT(clients.Refusal(2, BytesOf(hello)),
              AllOf(HasSubstr("all 11 connections"),
                    HasSubstr("12 more are for servers")));
  // One that ends makes room for another.
  clients.Close(connections.back());
  Run(10 * kMillisecond);
  clients.Connect(2, hello);
  primary_.Connect(2, PeerHello(wire::Purpose::kDelivery));
}

// The server is 2, and is told of a peer 1.
class FalsePeerTest : public ServerTest {
 protected:
  FalsePeerTest() : ServerTest(2), peer_(&world_, &network_, 1) {}

  void NamePeer() {
    proto::Directive directive = Directive();
    proto::Peer* peer = directive.add_peers();
    peer->set_server_id(1);
    peer->set_incarnation(kPeerIncarnation);
    peer->set_fabric_address("sim:1");
    server_.OnDirective(directive);
    Run(kMillisecond);
  }

  Neighbour peer_;
};

TEST_F(FalsePeerTest, PeerThatProvesNothingIsLeft) {
  peer_.ProveNothing();
  NamePeer();
  EXPECT_TRUE(peer_.RunUntil([&] { return peer_.disconnected() == 2; }));
  EXPECT_THAT(server_.warning(),
              HasSubstr("does not prove that it is server 1"));
}

TEST_F(FalsePeerTest, ProcessThatOnlyClaimsToBeAServerIsRefused) {
  NamePeer();
  for (const wire::Purpose purpose :
       {wire::Purpose::kDelivery, wire::Purpose::kChain}) {
    wire::Hello hello = TestPeerHello(server_, purpose, 1, kPeerIncarnation);
    tickets::Prove(tickets::MakePass(TestKey(), wire::Role::kWriter, 1),
                   &hello);
    EXPECT_THAT(peer_.Refusal(2, BytesOf(hello)), HasSubstr("another role"));
    tickets::Prove(tickets::MakePass({.number = 1}, wire::Role::kServer, 1),
                   &hello);
    EXPECT_THAT(peer_.Refusal(2, BytesOf(hello)),
                HasSubstr("not of this cluster's coordinator"));
  }
}

using ReportsTest = ServerTest;

TEST_F(ReportsTest, LeaseCutShortDoesNotMakeThemFrequent) {
  Run(kMillisecond);
  proto::Directive directive = Directive();
  directive.set_lease_for_sequence(Report().sequence());
  directive.set_lease_us(1);  // the coordinator's leadership ends
  server_.OnDirective(directive);
  Run(200 * kMillisecond);
  const uint64_t before = Report().sequence();
  Run(10 * kMillisecond);
  EXPECT_LE(Report().sequence() - before, 1u);
}

}  // namespace
}  // namespace whale::sim::server_peers_test
