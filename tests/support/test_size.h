// Chooses between a test's sample and its full size.
//
// tests/run.sh runs the samples. tests/full.sh sets WHALE_FULL_TESTS=1. A
// sample has fewer rounds, keys or variants, and makes the same checks.
#ifndef WHALE_TESTS_SUPPORT_TEST_SIZE_H_
#define WHALE_TESTS_SUPPORT_TEST_SIZE_H_

#include <cstdlib>
#include <initializer_list>
#include <string_view>
#include <vector>

namespace whale {

inline bool RunsFullTests() {
  const char* const value = std::getenv("WHALE_FULL_TESTS");
  return value != nullptr && std::string_view(value) == "1";
}

template <typename T>
T SampleOrFull(T sample, T full) {
  return RunsFullTests() ? full : sample;
}

// Returns `sample`, and at full size also `rest`.
template <typename T>
std::vector<T> SampleAndRest(std::initializer_list<T> sample,
                             std::initializer_list<T> rest) {
  std::vector<T> variants = sample;
  if (RunsFullTests()) variants.insert(variants.end(), rest);
  return variants;
}

}  // namespace whale

#endif  // WHALE_TESTS_SUPPORT_TEST_SIZE_H_
