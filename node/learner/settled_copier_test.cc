#include "node/learner/settled_copier.h"

#include <gtest/gtest.h>

#include "node/testing/test_role.h"

namespace whale::node::settled_copier_test {
namespace {

constexpr ServerId kPrimary(1);
constexpr Epoch kEpoch(1);

class SettledCopierTest : public RoleTest {
 protected:
  // Returns the number of the request.
  uint32_t Ask(SettledCopier* copier) {
    ++runtime_.counters.turns;
    EXPECT_TRUE(copier->Turn());
    return static_cast<uint32_t>(runtime_.counters.turns);
  }
  // The primary has no settled records.
  static wire::Settled NoRecords(uint32_t request, uint32_t checksum = 0) {
    wire::Settled answer{};
    answer.header.count = request;
    answer.next.part = wire::kCopyEnd;
    answer.checksum = checksum;
    return answer;
  }
};

// The primary cleans a segment, so the copy begins again and needs its records.
// Then the answer comes that the records before this segment are complete.
TEST_F(SettledCopierTest, LateAnswerToAnEarlierCopyDoesNotEndThisOne) {
  state_.BeginCopy(state_.log.SegmentStart(2));
  SettledCopier earlier(parts_, kPrimary, kEpoch);
  const uint32_t late = Ask(&earlier);
  state_.BeginCopy(state_.log.SegmentStart(3));
  SettledCopier copier(parts_, kPrimary, kEpoch);
  const uint32_t request = Ask(&copier);
  copier.OnSettled(NoRecords(late));
  EXPECT_TRUE(state_.filling);
  copier.OnSettled(NoRecords(request));
  EXPECT_FALSE(state_.filling);
}

TEST_F(SettledCopierTest, ChunkWithAnotherChecksumIsAskedForAgain) {
  state_.BeginCopy(state_.log.SegmentStart(2));
  SettledCopier copier(parts_, kPrimary, kEpoch);
  copier.OnSettled(NoRecords(Ask(&copier), /*checksum=*/1));
  EXPECT_TRUE(state_.filling);
  runtime_.now_ns = copier.NextDeadlineNs();
  copier.OnSettled(NoRecords(Ask(&copier)));
  EXPECT_FALSE(state_.filling);
}

}  // namespace
}  // namespace whale::node::settled_copier_test
