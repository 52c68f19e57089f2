// A random choice from a list.
#ifndef WHALE_SIM_PICK_H_
#define WHALE_SIM_PICK_H_

#include <initializer_list>

#include "common/prng.h"

namespace whale::sim {

template <typename T>
T Pick(Prng& random, std::initializer_list<T> choices) {
  return choices.begin()[random.Below(choices.size())];
}

}  // namespace whale::sim

#endif  // WHALE_SIM_PICK_H_
