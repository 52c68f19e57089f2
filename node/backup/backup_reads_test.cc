#include "node/backup/backup_reads.h"

#include <gtest/gtest.h>

#include <cstring>
#include <string>
#include <string_view>

#include "node/testing/test_backup.h"

namespace whale::node::backup_reads_test {
namespace {

using fabric::ConnectionId;

constexpr ConnectionId kClient{2};

// A backup to which the primary has announced records without their values.
class BackupReadsTest : public BackupTest {
 protected:
  BackupReadsTest() {
    peer_leases_.Begin({.members = {kBackup}, .reads = ReadPolicy::kLeased});
    gate_.set_has_one_clock(true);
    lease_.OnReportSent(1, 0);
    lease_.OnGrant(1, /*lease_ns=*/INT64_MAX / 2, 0);
    TakeGrant();
    Connect(kClient);
  }

  // The backup may read the primary's first segment.
  void TakeGrant() {
    struct {
      wire::PeerHeader header{.type = wire::PeerMessageType::kSegmentGrants,
                              .shard = kShard.value(),
                              .count = 1,
                              .epoch = kEpoch.value()};
      wire::SegmentGrantEntry entry{.number = 1,
                                    .grant = {.length_bytes = kSegmentBytes}};
    } message;
    ReceiveFromPrimary(message);
  }

  // The primary has committed a record. Its value is still to come.
  void Announce(std::string_view key, std::string_view value) {
    const Lsn lsn = Append(key, value);
    state_.Learn(lsn, primary_log_.HeaderAt(lsn), HashKey(key),
                 /*has_value=*/false);
    state_.committed = primary_log_.end();
  }

  void Get(std::string_view key, uint32_t most_bytes) {
    Receive(kClient, wire::RequestType::kGet, key, most_bytes,
            [this, key](const ClientRequest& request) {
              role_->Serve(GetOf(request, HashKey(key)));
            });
  }
  // The oldest READ of the primary's log arrives.
  void CompleteRead() {
    const TestFabric::Posted read = fabric_.TakePosted(kToPrimary);
    std::memcpy(read.request.local,
                primary_log_.SegmentBase(1) + read.request.remote_address,
                read.request.length_bytes);
    role_->OnCompletion(WorkCookie::Decode(read.request.cookie),
                        TestFabric::CompletionOf(read));
  }
  uint64_t CompleteAndTakeWatermark() {
    CompleteRead();
    wire::Reply reply{};
    for (const TestFabric::Sent& sent : fabric_.sent) {
      if (sent.connection == kClient)
        std::memcpy(&reply, sent.message.data(), sizeof(reply));
    }
    return reply.lsn;
  }
};

// More reads wait than values can be fetched at a time. Then the value arrives
// down the chain, so that no further READ is needed.
TEST_F(BackupReadsTest, ValueThatArrivesAnswersAllReadsThatWaitForIt) {
  Announce("key", "value");
  constexpr size_t kGets = 3 * Landing::kHoleSlots;
  for (size_t i = 0; i < kGets; ++i) Get("key", 0);
  ASSERT_EQ(fabric_.CountPosted(kToPrimary), Landing::kHoleSlots);
  TakeValues();
  while (fabric_.CountPosted(kToPrimary) > 0) CompleteRead();
  EXPECT_EQ(CountAnswers(kClient), kGets);
}

// Clients take values with equal watermarks for a snapshot.
TEST_F(BackupReadsTest, FetchedValueHasAWatermarkAtWhichItWasTheNewest) {
  Announce("key", "old");
  const Lsn before = state_.committed;
  Get("key", 0);
  Announce("key", "new");
  EXPECT_EQ(CompleteAndTakeWatermark(), before.value());
  Get("key", 0);
  Announce("other", "value");
  EXPECT_EQ(CompleteAndTakeWatermark(), state_.committed.value());
}

// A turn announces only some of the records that it learns to be committed.
TEST_F(BackupReadsTest, FetchedValueIsComparedWithUnannouncedRecords) {
  Deliver("key", "old");
  const Lsn before = state_.committed = primary_log_.end();
  role_->Announce();
  Get("key", 0);
  Deliver("key", "new");
  state_.committed = primary_log_.end();
  EXPECT_EQ(CompleteAndTakeWatermark(), before.value());
}

// The client takes its answer late. Meanwhile reads of the next epoch fetch
// their values to the same place.
TEST_F(BackupReadsTest, AnswerOnItsWayIsNotOverwrittenInTheNextEpoch) {
  const std::string first(20'000, '1');
  const std::string second(20'000, '2');
  Announce("first", first);
  Announce("second", second);
  Get("first", 20'000);
  CompleteRead();
  ASSERT_EQ(fabric_.CountPosted(kClient), 1u);
  const fabric::WorkRequest answer = fabric_.TakePosted(kClient).request;
  BeginEpoch();
  TakeGrant();
  Get("second", 20'000);
  CompleteRead();
  EXPECT_EQ(std::string_view(static_cast<const char*>(answer.local),
                             answer.length_bytes),
            first);
}

}  // namespace
}  // namespace whale::node::backup_reads_test
