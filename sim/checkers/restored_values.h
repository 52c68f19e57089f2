// Adds the writes of `declare-lost --keep-previous` to a history.
//
// Such a write repeats a value under a new version. It counts as a
// compare-and-put that expects the value's old version. So the other checkers
// fail if it undoes a write that was acknowledged or read, or writes another
// value.
//
// Thread-safety: none.
#ifndef WHALE_SIM_CHECKERS_RESTORED_VALUES_H_
#define WHALE_SIM_CHECKERS_RESTORED_VALUES_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "sim/checkers/history.h"

namespace whale::checkers {

// REQUIRES: the history is complete, and has the key's lower restored versions.
inline void AddRestoredValue(const std::string& key, uint64_t version,
                             History* history) {
  std::string value;
  for (const Operation& o : history->operations()) {
    if (o.key == key && o.answer == Answer::kOk && o.version == version &&
        !o.value.empty()) {
      value = o.value;
    }
  }
  // Values must be unique, so the new version gets a name of its own.
  Operation restore{.type = OperationType::kCompareAndPut,
                    .key = key,
                    .value = absl::StrCat(value, " restored from ", version),
                    .expected_version = version};
  for (size_t i = 0; i < history->operations().size(); ++i) {
    Operation& o = history->at(i);
    if (o.key != key || value.empty() || o.value != value) continue;
    if (o.type != OperationType::kGet) {
      restore.expires = o.expires;
    } else if (o.version > version) {
      o.value = restore.value;
    }
  }
  history->Invoke(restore);
}

}  // namespace whale::checkers

#endif  // WHALE_SIM_CHECKERS_RESTORED_VALUES_H_
