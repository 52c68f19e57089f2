#include "node/roles/copy_source.h"

#include <gtest/gtest.h>

#include <cstring>

#include "node/roles/test_role.h"

namespace whale::node::copy_source_test {
namespace {

constexpr ServerId kLearner(3);
constexpr Epoch kEpoch(1);

class CopySourceTest : public RoleTest {
 protected:
  CopySourceTest() {
    proto::Directive directive;
    directive.add_peers()->set_server_id(kLearner.value());
    directive.mutable_peers(0)->set_incarnation(1);
    peers_.Reconcile(directive);
    state_.backup_log.OnAnnouncedUpTo(begin_ + 640);
  }
  const std::deque<std::string>& sent() {
    return peers_.Find(kLearner)->outbox;
  }
  Lsn OfferedEnd() {
    source_.OnWantSegments(kLearner, {.number = state_.log.SegmentOf(begin_)});
    wire::CopyLimit limit;
    std::memcpy(&limit, sent().back().data(), sizeof(limit));
    return Lsn(limit.committed);
  }

  const Lsn begin_ = state_.log.begin();
  CopySource source_{parts_, kEpoch};
};

TEST_F(CopySourceTest, OffersOnlyWhatIsCommittedAndHere) {
  state_.committed = begin_ + 64;
  EXPECT_EQ(OfferedEnd(), begin_ + 64);
  state_.committed = begin_ + 6400;
  EXPECT_EQ(OfferedEnd(), begin_ + 640);
}

TEST_F(CopySourceTest, HandsOverNoKeysBeforeTheyAreApplied) {
  state_.committed = begin_ + 64;
  source_.OnWantSettled(kLearner, {.below = (begin_ + 640).value()});
  EXPECT_TRUE(sent().empty());
  state_.committed = begin_ + 640;
  source_.OnWantSettled(kLearner, {.below = (begin_ + 640).value()});
  EXPECT_EQ(sent().size(), 1U);
}

}  // namespace
}  // namespace whale::node::copy_source_test
