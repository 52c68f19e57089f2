#include "replica/range_copy.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "common/hash.h"
#include "common/hash_range.h"
#include "logstore/missing.h"
#include "replica/key_list.h"
#include "replica/test_store.h"

namespace whale::replica::range_copy_test {
namespace {

using logstore::RecordType;
using Types = std::vector<RecordType>;

class RangeCopyTest : public ::testing::Test {
 protected:
  // Returns what the child gets next.
  Types Copy() {
    std::vector<std::byte> buffer(4096);
    const FilledRange filled =
        FillRange(*store_.state_,
                  {.range = {.first = 0, .last = UINT64_MAX},
                   .until = store_.state_->Applied()},
                  &at_, buffer);
    Types types;
    for (size_t at = 0; at < filled.bytes;) {
      const auto& record =
          *reinterpret_cast<const logstore::RecordHeader*>(&buffer[at]);
      types.push_back(record.type);
      at += logstore::OwnBytes(record);
    }
    return types;
  }

  TestStore store_;
  wire::RangePosition at_{};
};

TEST_F(RangeCopyTest, MissingValueThatExpiresHidesTheOlderCopy) {
  ASSERT_TRUE(store_.Put("k", "old"));
  EXPECT_EQ(Copy(), Types{RecordType::kPut});
  store_.AppendMissing(RecordType::kPut, "k", std::string(100, 'n'),
                       /*expiry=*/5);
  ASSERT_TRUE(store_.PassTime(10));
  EXPECT_EQ(Copy(), Types{RecordType::kDelete});
}

TEST_F(RangeCopyTest, LostValueComesInPlaceOfItsKey) {
  ASSERT_TRUE(store_.Put("k", "old"));
  const Lsn version =
      store_.AppendMissing(RecordType::kPut, "k", std::string(100, 'n'));
  const logstore::LostValue lost{
      .hash = HashKey("k"), .key_bytes = 1, .type = RecordType::kPut};
  logstore::Log& log = store_.state_->log;
  const Lsn lsn = log.Reserve(0, sizeof(lost));
  log.Write(lsn,
            {.type = RecordType::kLost,
             .epoch = Epoch(log.HeaderAt(version).epoch_low),
             .session = SessionId(version.value())},
            {}, {reinterpret_cast<const char*>(&lost), sizeof(lost)});
  store_.Take(lsn, "k");
  EXPECT_EQ(Copy(), Types{RecordType::kLost});
}

TEST_F(RangeCopyTest, ParentDoesNotListWhatItKeepsButNoLongerServes) {
  std::string key = "k";
  while (HashKey(key) >> 63U == 0) key += "k";
  ASSERT_TRUE(store_.Put(key, "v"));
  const auto page_bytes = [this] {
    std::string page;
    FillKeyList(*store_.state_, {.most_bytes = 1 << 16}, &page);
    return page.size();
  };
  const size_t with_key = page_bytes();
  store_.state_->keys =
      ShardKeys({.first = 1, .named = 2, .routed = 2, .kept = 1},
                /*key_tags=*/false, ShardId(0));
  EXPECT_LT(page_bytes(), with_key);
}

}  // namespace
}  // namespace whale::replica::range_copy_test
