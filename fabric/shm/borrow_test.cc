// Memory of a peer that is used where it lies, and long copies into it.
#include <algorithm>
#include <cstring>
#include <vector>

#include "common/prng.h"
#include "fabric/shm/copy.h"
#include "fabric/shm/test_support.h"
#include "gtest/gtest.h"

namespace whale::fabric::shm::borrow_test {
namespace {

constexpr std::byte kMark{42};

class BorrowTest : public testing::Test {
 protected:
  BorrowTest()
      : near_(borrower_.fabric().Connect(owner_.fabric().address(), {})) {
    PollUntilSeenBy(&owner_);
    far_ = owner_.seen().front().event.connection;
    owner_.fabric().Accept(far_, {});
    PollUntilSeenBy(&borrower_);
    owner_.data()[0] = kMark;
  }

  void PollUntilSeenBy(Party* party) {
    party->seen().clear();
    for (int i = 0; i < 10'000'000 && party->seen().empty(); ++i) {
      owner_.Poll();
      borrower_.Poll();
    }
    ASSERT_FALSE(party->seen().empty());
  }
  // The first work on a grant maps its memory.
  void Read(const Grant& grant) {
    WorkRequest read = borrower_.Write(grant, 0, 1, /*cookie=*/1);
    read.opcode = Opcode::kRead;
    ASSERT_EQ(borrower_.fabric().Post(near_, {&read, 1}), PostResult::kOk);
    PollUntilSeenBy(&borrower_);
    ASSERT_EQ(borrower_.seen().front().event.outcome, Outcome::kOk);
  }
  bool MayBorrow(const Grant& grant) {
    bool was_used = false;
    const bool result = borrower_.fabric().Borrow(
        near_, grant, [&](const std::byte*) { was_used = true; });
    EXPECT_EQ(was_used, result);
    return result;
  }

  TemporaryDirectory directory_;
  Party owner_{directory_ / "owner.sock"};
  Party borrower_{""};
  ConnectionId near_;
  ConnectionId far_;
};

TEST_F(BorrowTest, OnlyMappedAndGrantedMemoryIsLent) {
  EXPECT_FALSE(MayBorrow(owner_.grant()));
  Read(owner_.grant());
  EXPECT_TRUE(MayBorrow(owner_.grant()));
  Grant beyond = owner_.grant();
  ++beyond.address;
  EXPECT_FALSE(MayBorrow(beyond));
  beyond.address = UINT64_MAX;
  EXPECT_FALSE(MayBorrow(beyond));
  EXPECT_EQ(owner_.fabric().Revoke(far_), Revocation::kFenced);
  EXPECT_FALSE(MayBorrow(owner_.grant()));
}

TEST_F(BorrowTest, MemoryWhoseOwnerWouldNotWaitIsNotLent) {
  const SharedMemory memory = *SharedMemory::Create(4096, "test");
  const RegionId region =
      *owner_.fabric().Register(memory.memory(), {.remote_read = true});
  const Grant grant = owner_.fabric().MakeGrant(region, 0, 4096);
  Read(grant);
  EXPECT_FALSE(MayBorrow(grant));
  owner_.fabric().Deregister(region);
}

TEST_F(BorrowTest, OwnerCannotFenceALoanWhateverIsPostedMeanwhile) {
  Read(owner_.grant());
  EXPECT_TRUE(borrower_.fabric().Borrow(
      near_, owner_.grant(), [&](const std::byte* bytes) {
        const WorkRequest write = borrower_.Write(owner_.grant(), 8, 8, 2);
        EXPECT_EQ(borrower_.fabric().Post(near_, {&write, 1}), PostResult::kOk);
        EXPECT_EQ(owner_.fabric().Revoke(far_), Revocation::kMoveMemory);
        EXPECT_EQ(*bytes, kMark);
      }));
}

TEST_F(BorrowTest, LoanOutlivesItsConnection) {
  Read(owner_.grant());
  EXPECT_TRUE(borrower_.fabric().Borrow(
      near_, owner_.grant(), [&](const std::byte* bytes) {
        borrower_.fabric().Close(near_);
        EXPECT_EQ(*bytes, kMark);
        EXPECT_EQ(owner_.fabric().Revoke(far_), Revocation::kMoveMemory);
      }));
}

TEST(ShmCopyTest, LongCopyEqualsAPlainOne) {
  Prng prng(1);
  std::vector<std::byte> from(2 * kLongCopyBytes);
  std::ranges::generate(from,
                        [&] { return static_cast<std::byte>(prng.Next()); });
  for (size_t bytes = kLongCopyBytes - 1; bytes < kLongCopyBytes + 130;
       ++bytes) {
    std::vector<std::byte> copy(from.size());
    std::vector<std::byte> expected(from.size());
    const size_t to = prng.Below(64);
    const std::byte* const source = &from[prng.Below(64)];
    CopyIn(&copy[to], source, bytes);
    std::memcpy(&expected[to], source, bytes);
    ASSERT_EQ(copy, expected) << bytes;
  }
}

}  // namespace
}  // namespace whale::fabric::shm::borrow_test
