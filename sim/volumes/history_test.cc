#include "sim/volumes/history.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace whale::sim::volume_history_test {
namespace {

using ::testing::HasSubstr;

// Writer 2 has committed "b", "c" and "d". Only "b" is acknowledged.
VolumeHistory ThreeCommits() {
  VolumeHistory history;
  history.Importing(1, "a");
  history.Acknowledged({1, 1});
  history.Opened(2, "a");
  history.Acknowledged(history.Committed(2, "b"));
  history.Committed(2, "c");
  history.Committed(2, "d");
  return history;
}

TEST(VolumeHistory, NextWriterFindsAllThatIsAcknowledged) {
  for (const char* image : {"a", "b", "c", "d", "torn"}) {
    VolumeHistory history = ThreeCommits();
    history.Opened(3, image);
    EXPECT_EQ(history.Check().empty(), image[0] >= 'b' && image[0] <= 'd')
        << image;
  }
}

TEST(VolumeHistory, AcknowledgementAfterTheTakeoverCounts) {
  VolumeHistory history = ThreeCommits();
  history.Opened(3, "c");
  history.Acknowledged({2, 3});
  EXPECT_THAT(history.Check(), HasSubstr("transaction 3 of writer 2"));
}

TEST(VolumeHistory, ExportHasOnlyWhatHasHappened) {
  for (const char* image : {"a", "b", "c", "d"}) {
    VolumeHistory history = ThreeCommits();
    history.Exported(history.newest_acknowledged(), image);
    history.Opened(3, "c");
    EXPECT_EQ(history.Check().empty(), image[0] == 'b' || image[0] == 'c')
        << image;
  }
}

// Copy 1 of writer 2 has committed "x" and "y" after "b".
VolumeHistory TwoCopies() {
  VolumeHistory history = ThreeCommits();
  history.Opened(2, "a", /*copy=*/1);
  for (const char* image : {"b", "x", "y"}) history.Committed(2, image, 1);
  return history;
}

TEST(VolumeHistory, CopyCountsUntilAnotherOneIsAcknowledged) {
  VolumeHistory history = TwoCopies();
  history.Opened(3, "y");
  EXPECT_EQ(history.Check(), "");
  history.Acknowledged({2, 2});
  EXPECT_THAT(history.Check(), HasSubstr("transaction 2 of writer 2"));
}

TEST(VolumeHistory, OnlyOneCopyIsAcknowledged) {
  VolumeHistory history = TwoCopies();
  history.Acknowledged({2, 2}, /*copy=*/1);
  EXPECT_EQ(history.Check(), "");
  history.Acknowledged({2, 2});
  EXPECT_THAT(history.Check(), HasSubstr("two copies of writer 2"));
}

TEST(VolumeHistory, ImportCountsOnceItIsAcknowledged) {
  VolumeHistory history = ThreeCommits();
  history.Importing(3, "e");
  history.Opened(4, "b");
  EXPECT_EQ(history.Check(), "");
  history.Acknowledged({3, 1});
  EXPECT_THAT(history.Check(), HasSubstr("of writer 3"));
}

}  // namespace
}  // namespace whale::sim::volume_history_test
