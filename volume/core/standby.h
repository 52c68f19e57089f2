// Decides which of several commands with --standby writes a volume
// (volume/README.md, docs/spec/standby.pml).
//
// The writer raises the counter of the beat. If the counter stalls, a standby
// rewrites the beat unchanged. Once such writes have succeeded promptly for
// long enough, the writer could have written, too: the standby claims the beat.
// Safety depends on none of this, because Open fences the old writer.
//
// Thread-safety: none. Ownership: it outlives the store's callbacks.
#ifndef WHALE_VOLUME_CORE_STANDBY_H_
#define WHALE_VOLUME_CORE_STANDBY_H_

#include <array>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "common/prng.h"
#include "volume/core/beat.h"
#include "volume/core/head.h"
#include "volume/core/layout.h"
#include "volume/core/store.h"

namespace whale::volume {

struct StandbyOptions {
  int64_t takeover_after_ns = 2'000'000'000;
  // The first turn begins at once, whoever writes.
  bool takes_over_now = false;
  uint64_t seed = 0;  // random
};

class Standby {
 public:
  enum class Role : uint8_t {
    kLooking,   // it does not know yet who writes
    kWatching,  // a writer with --standby
    kIgnoring,  // a writer without, which is never taken over
    kWriter,    // open the volume as beat() says, and call Leave at the end
    kReplaced,  // stop writing, and call Leave
    kLeaving,
    kFinished,  // another writer has finished the work
    kFailed,    // see status()
  };

  Standby(Store* store, Layout layout, const StandbyOptions& options);

  // Call it every few milliseconds, with a clock that counts stalls.
  void Tick(int64_t now_ns);
  // Ends the turn: tells the other standbys `state`, and stands by again.
  // REQUIRES: kWriter or kReplaced, and nothing writes any more.
  void Leave(BeatState state);

  Role role() const { return role_; }
  const Beat& beat() const { return own_; }
  const absl::Status& status() const { return status_; }
  // Why the last read has failed; OK once a look is complete.
  const absl::Status& outage() const { return outage_; }
  // For how long its writes must succeed before it takes over.
  int64_t takeover_after_ns() const;

 private:
  // What the head says.
  struct Writer {
    uint64_t owner = kNoOwner;
    bool has_volume = false;
  };

  // `done` gets nothing after an error.
  void Read(const std::string& key,
            absl::AnyInvocable<void(std::optional<Stored>)> done);
  void ReadHead(absl::AnyInvocable<void(std::optional<Writer>)> done);
  void WriteBeat(const Beat& beat, Store::PutDone done);
  void NoteVersion(const Stored& beat);
  void NoteError(const absl::Status& error);

  void Look();
  void Decide(const std::optional<Beat>& beat, const Writer& writer);
  void Watch(const Beat& beat, const Writer& writer);
  void Probe(const Beat& beat);
  void Claim(const Writer& writer);
  void EndLook(bool was_prompt);
  // Returns the usual time of a look with a probe; 0 if the cluster is near.
  int64_t FarLookNs() const;
  bool IsPrompt() const;

  void BeginTurn();
  void RaiseCounter();
  void OnBeatRefused();
  void CheckHead();
  void OnReplaced();
  void EndTurn();
  bool is_waiting() const { return role_ <= Role::kIgnoring; }

  Store* const store_;
  const Layout layout_;
  StandbyOptions options_;
  Prng random_;
  Role role_ = Role::kLooking;
  absl::Status status_;
  absl::Status outage_;
  int64_t now_ns_ = 0;

  bool is_busy_ = false;             // a look or a beat is on its way
  int64_t began_ns_ = 0;             // that one
  int64_t due_ns_ = 0;               // the next one
  std::optional<uint64_t> version_;  // of the beat; none if it is lost

  bool has_looked_ = false;
  bool has_seen_volume_ = false;
  std::optional<Beat> first_;  // at the first look
  std::optional<Beat> seen_;
  int64_t seen_since_ns_ = 0;
  std::optional<int64_t> probed_since_ns_;
  std::array<int64_t, 4> probe_ns_{};  // the last looks with a probe; a ring
  size_t probes_ = 0;
  std::deque<int64_t> replaced_at_ns_;  // within the last ten minutes

  Beat own_;  // of this turn, or the next
  bool has_opened_ = false;
  bool is_checking_head_ = false;
  int64_t head_due_ns_ = 0;
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CORE_STANDBY_H_
