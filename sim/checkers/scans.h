// Whether ordered scans kept their promise.
//
// Each entry of a scan, and each key that it has passed over, must have been
// true at some moment of the call. That is what a get promises. So scans become
// gets in the history, and the checker of linearizability judges them.
//
// Thread-safety: pure function.
#ifndef WHALE_SIM_CHECKERS_SCANS_H_
#define WHALE_SIM_CHECKERS_SCANS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/checkers/history.h"

namespace whale::checkers {

// One call that succeeded. Times and values are as in Operation.
struct Scan {
  struct Entry {
    std::string key;
    uint64_t version = 0;
    std::optional<std::string> value;  // none: only keys were asked for
  };
  std::string start;
  std::string end;   // exclusive; empty: no bound
  std::string next;  // as returned
  uint64_t limit = 0;
  int64_t invoked = 0;
  int64_t answered = 0;
  std::vector<Entry> entries;
};

// Checks order and bounds, and adds the gets to `history`. `names`: the keys
// that the history knows, each with the name that it has there.
Verdict AddScans(const std::vector<Scan>& scans,
                 const std::map<std::string, std::string>& names,
                 History* history);

}  // namespace whale::checkers

#endif  // WHALE_SIM_CHECKERS_SCANS_H_
