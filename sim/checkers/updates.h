// Whether updates that the store decides took effect once, and were answered
// with what they did.
//
// Each key gets updates of one kind only. Their answers say how many updates
// came before: a counter's new number, or a text's new length in pieces. A key
// that is swapped tells its old value, so that no two swaps may get the same.
//
// Thread-safety: pure function.
#ifndef WHALE_SIM_CHECKERS_UPDATES_H_
#define WHALE_SIM_CHECKERS_UPDATES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sim/checkers/history.h"

namespace whale::checkers {

enum class UpdateKind : uint8_t {
  kIncrement,  // by 1
  kAppend,     // of the update's piece
  kSwap,       // put the piece, and get the old value
  kEditField,  // as kIncrement, in a hash, merged with another edit
  kToggle,     // add or remove the only member of a set; 1: that has changed it
};

// All pieces have this length.
inline constexpr size_t kPieceBytes = 8;

struct Update {
  std::string piece;  // different for each update of a key
  Answer answer = Answer::kUnknown;
  // The write took effect, but its answer is lost.
  bool lost_answer = false;
  int64_t number = 0;                    // answers of kIncrement, kAppend
  std::optional<std::string> old_value;  // answers of kSwap
  int64_t invoked = 0;                   // as in Operation
  int64_t answered = kNever;
  bool removes = false;  // kToggle
};

struct UpdatedKey {
  std::string key;
  UpdateKind kind = UpdateKind::kIncrement;
  std::vector<Update> updates;  // in order of invocation
  // After the last update; nothing: the key does not exist.
  std::optional<std::string> final_value;
  std::vector<Update> reads = {};  // kEditField: selects of the number
};

// `answers_may_be_lost`: at some time, no server had a value. Values come back
// without their answers.
Verdict CheckUpdates(const std::vector<UpdatedKey>& keys,
                     bool answers_may_be_lost = false);

}  // namespace whale::checkers

#endif  // WHALE_SIM_CHECKERS_UPDATES_H_
