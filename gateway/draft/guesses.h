// Lets a script get past keys that the gateway has not read yet.
//
// Such a key looks absent, and the run is void. A script that adds up keys then
// fails at the first of them, so it would run once more for each key. If runs
// find so few keys, the next one sees each unread key as a copy of a similarly
// named one that it has just used. The script usually accepts that and
// continues its loop. Then the number of keys multiplies with each run, and all
// runs together take time in proportion to the last one.
//
// A guess never reaches a client or the store, since it stands only for a key
// that is wanted, and so only in a void run. But a wrong one may make the
// gateway read keys that the script does not need. The rest of its run may do
// anything, so that must not count against any of the script's limits.
//
// Thread-safety: none. It may be handed to the side thread.
#ifndef WHALE_GATEWAY_DRAFT_GUESSES_H_
#define WHALE_GATEWAY_DRAFT_GUESSES_H_

#include <cstddef>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "gateway/draft/draft_keys.h"

namespace whale::gateway {

// No guess can tell a name that only another key's value has. A chain of such
// keys takes one run for each of them, and its time grows with their square.
inline constexpr int kMaxVoidRuns = 1000;
inline constexpr std::string_view kTooManyRuns =
    "ERR the script ran again 1000 times, each time for a key that it had not "
    "declared; nothing was written. Declare its keys in KEYS, or follow a long "
    "chain of keys in several calls";

class Guesses {
 public:
  // `arguments`: how many the command has. A loop over them ends by itself.
  void BeginRun(size_t arguments);
  // The last run was void and has ended with an error, probably at a key that
  // looked absent. The next one would do so, too.
  void OnStumble() { is_on_ |= void_runs_ <= 1 && !has_given_up_; }
  // The run has wanted so many keys, besides those that were read.
  void OnVoidRun(size_t read_keys, size_t wanted_keys);
  int void_runs() const { return void_runs_; }

  bool is_on() const { return is_on_; }
  // The present run has seen a guess.
  bool is_guessing() const { return max_uses_ != 0; }
  // A run has taken so long after its first guess. No run guesses once all such
  // times together have reached `limit`.
  void CountTime(absl::Duration time, absl::Duration limit);
  // Gives the slot a guess if it needs one. Returns false if the run has
  // guessed for long enough, and must stop. REQUIRES: is_on().
  bool OnUse(DraftKeys::KeySlot* used, KeyUse use);

  // Returns false if no key was guessed. Otherwise the caller starts again, and
  // no later run guesses.
  bool GiveUp();

 private:
  void Remember(const DraftKeys::KeySlot* used);
  // Returns null if no example suits.
  const DraftKeys::Slot* MostAlike(std::string_view key, KeyUse use) const;

  int void_runs_ = 0;
  int next_try_ = 0;  // no run guesses before so many were void
  absl::Duration time_;
  bool is_on_ = false;
  bool has_guessed_ = false;
  bool has_given_up_ = false;
  // Of the present run.
  // Existing keys, the latest last.
  std::vector<const DraftKeys::KeySlot*> examples_;
  size_t arguments_ = 0;
  size_t uses_ = 0;
  size_t max_uses_ = 0;  // 0: it has not guessed yet
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_DRAFT_GUESSES_H_
