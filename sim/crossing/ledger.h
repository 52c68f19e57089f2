// What was written to each key, and so what a reader may find.
//
// A key has one write at a time, and its value names the write. A reader must
// find the last acknowledged write, one that overlaps the read, or one whose
// outcome is unknown. Anything older needs a loss to which an operator has
// consented.
//
// Thread-safety: none. It knows nothing of the protocol.
#ifndef WHALE_SIM_CROSSING_LEDGER_H_
#define WHALE_SIM_CROSSING_LEDGER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/hash_range.h"

namespace whale::sim::crossing {

// The time that a call took.
struct Span {
  int64_t begin_ns = 0;
  int64_t end_ns = 0;
};

// The number of the write whose value a key has; nothing: the key is absent.
using Found = std::optional<uint64_t>;

std::string ValueOf(uint64_t number, uint64_t padding_bytes);
// Returns a number that no write has if ValueOf has not made `value`.
uint64_t NumberIn(const std::string& value);
std::string TextOf(const Found& found);

class Ledger {
 public:
  enum class Outcome : uint8_t {
    kUnknown,  // also while it is under way
    kChanged,
    kUnchanged,  // a delete of an absent key
    kRefused,
  };
  struct Write {
    bool is_acknowledged() const {
      return outcome == Outcome::kChanged || outcome == Outcome::kUnchanged;
    }

    bool is_delete = false;
    Outcome outcome = Outcome::kUnknown;
    Span span;  // has no end while the outcome is unknown
  };
  // By key and number. Write 0 is the absence before all others.
  using Writes = std::map<std::string, std::vector<Write>>;
  enum class Loss : uint8_t {
    kVanish,  // keys may be absent
    kRevert,  // keys may have an earlier write
  };

  // Returns the write's number.
  uint64_t BeginWrite(const std::string& key, bool is_delete, int64_t now_ns);
  void EndWrite(const std::string& key, uint64_t number, Outcome outcome,
                int64_t now_ns);
  // `range`: of the hashes of key tags.
  void Lose(Loss loss, HashRange range, int64_t now_ns);

  bool MayFind(const std::string& key, const Found& found, Span read) const;
  bool MayExist(const std::string& key, Span read) const;
  // Returns true if a loss may have taken what was written since then.
  bool MayBeUndone(const std::string& key, int64_t since_ns) const;
  const Writes& writes() const { return writes_; }

 private:
  struct Lost {
    Loss loss;
    HashRange range;
    int64_t at_ns;
  };

  // Calls `matches` for each state that a read may find, until one does.
  bool Any(const std::string& key, Span read,
           const std::function<bool(const Found&)>& matches) const;

  Writes writes_;
  std::vector<Lost> losses_;
};

}  // namespace whale::sim::crossing

#endif  // WHALE_SIM_CROSSING_LEDGER_H_
