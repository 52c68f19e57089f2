#include "fabric/verbs/on_demand.h"

#include <cstdint>

#include "gtest/gtest.h"

namespace whale::fabric::on_demand_test {
namespace {

// A driver that notes how far a region at address 0 was prefetched.
struct Domain : ibv_pd {
  uint64_t end = 0;
  ibv_advise_mr_advice advice = {};
};

int Advise(ibv_pd* pd, ibv_advise_mr_advice advice, uint32_t /*flags*/,
           ibv_sge* range, uint32_t /*count*/) {
  auto* const domain = static_cast<Domain*>(pd);
  EXPECT_EQ(range->addr, domain->end);
  domain->end += range->length;
  domain->advice = advice;
  return 0;
}

TEST(PrefetchPages, CoversALargeRegionWithItsRights) {
  for (const bool is_writable : {false, true}) {
    verbs_context driver = {};
    driver.sz = sizeof(driver);
    driver.context.abi_compat = __VERBS_ABI_IS_EXTENDED;
    Domain domain = {};
    domain.context = &driver.context;
    const ibv_mr region = {.pd = &domain, .length = (size_t{5} << 30) + 4096};
    EXPECT_TRUE(
        absl::IsUnimplemented(verbs::PrefetchPages(region, is_writable)));
    driver.advise_mr = Advise;
    EXPECT_TRUE(verbs::PrefetchPages(region, is_writable).ok());
    EXPECT_EQ(domain.end, region.length);
    EXPECT_EQ(domain.advice == IBV_ADVISE_MR_ADVICE_PREFETCH_WRITE,
              is_writable);
  }
}

}  // namespace
}  // namespace whale::fabric::on_demand_test
