#include "metadata_mcast/delivery_rule.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "common/prng.h"

namespace whale::metadata_mcast::delivery_rule_test {
namespace {

using logstore::RecordHeader;
using logstore::RecordType;

RecordHeader PutAt(uint64_t lsn, uint32_t record_bytes) {
  RecordHeader header{};
  header.type = RecordType::kPut;
  header.value_bytes = record_bytes - sizeof(header);
  header.lsn = lsn;
  return header;
}

RecordHeader MarkAt(uint64_t lsn, uint64_t max_bytes) {
  RecordHeader header{};
  header.type = RecordType::kPad;
  header.lsn = lsn;
  header.request = max_bytes;
  return header;
}

TEST(DeliveryRuleTest, MarkNeverLowersThePolicysLimit) {
  DeliveryRule rule(256);
  rule.OnMark(MarkAt(100, 64), Lsn());
  EXPECT_TRUE(rule.GoesByValue(PutAt(200, 256)));
  EXPECT_FALSE(rule.GoesByValue(PutAt(200, 272)));
  EXPECT_EQ(rule.max_bytes(), 256U);
  EXPECT_FALSE(IsMark(MarkAt(100, 0)));
}

TEST(DeliveryRuleTest, RecordKeepsItsRouteWhileMarksComeAndTheFloorRises) {
  Prng random(1);
  DeliveryRule rule(256);
  std::vector<uint64_t> limits;  // by LSN
  uint64_t limit = 256;
  uint64_t floor = 0;
  for (uint64_t lsn = 0; lsn < 300; lsn += 2) {
    if (random.Chance(0.1)) floor += random.Below(lsn - floor + 1);
    if (random.Chance(0.4)) {
      limit = uint64_t{256} << random.Below(5);
      rule.OnMark(MarkAt(lsn, limit), Lsn(floor));
    }
    limits.resize(lsn + 2, limit);
    for (uint64_t put = floor | 1; put < limits.size(); put += 2) {
      ASSERT_TRUE(rule.GoesByValue(PutAt(put, limits[put])));
      ASSERT_FALSE(rule.GoesByValue(PutAt(put, limits[put] + 16)));
    }
  }
}

}  // namespace
}  // namespace whale::metadata_mcast::delivery_rule_test
