// Canary: a function that a system header's macro declares.
#include <vector>

#include "gtest/gtest.h"

TEST(Canary, CountsInsteadOfAsking) {
  const std::vector<int> items;
  if (items.size() == 0) return;  // expect: readability-container-size-empty
  ADD_FAILURE();
}
