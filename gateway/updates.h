// Changes that depend on what a key has: increments, appends, conditions.
//
// The store does an update by itself if the update is a mutation (mutation.h).
// Otherwise the key is read here, changed, and written if nobody else has
// written meanwhile; else this starts again.
//
// Updates of one key that wait here are written together, so that a counter
// that everybody increments costs one request for many increments. Updates take
// effect in the order of their Add. A write is followed by a new read, although
// the key is known: this pause is the chance of other gateways.
//
// Thread-safety: none. Ownership: the store outlives this. Failure: a change is
// never applied twice. If the outcome of a write is unknown, its calls say so
// and are not tried again.
#ifndef WHALE_GATEWAY_UPDATES_H_
#define WHALE_GATEWAY_UPDATES_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/time/time.h"
#include "gateway/call.h"
#include "gateway/entry.h"
#include "gateway/store.h"

namespace whale::gateway {

class Updates {
 public:
  explicit Updates(Store* store) : store_(store) {}

  // These finish the call once the change has taken effect, or has failed.
  //
  // The call has kept its arguments.
  void Add(Call* call, std::string_view key, Call::Change change);
  // For the call's mutation, whose bytes it has kept. `needs_read`: also if the
  // store could decide it.
  void AddMutation(Call* call, std::string_view key, bool needs_read);
  // Sends the call's mutation at once if it overwrites a key that has no other
  // update. It is never repeated, so the call need keep no bytes. Otherwise
  // returns false and does nothing.
  bool TryOverwriteNow(Call* call, std::string_view key);

 private:
  struct Update {
    Call* call;
    Call::Change change;
    bool is_direct = false;  // the store may decide the call's mutation
  };
  // A key with updates. Exists until there are none.
  struct Key {
    std::string name;
    size_t hash = 0;
    std::vector<Update> waiting;
    // Applied to `entry`, or sent directly, and not written yet.
    std::vector<Update> applied;
    // The store had `entry` under `version` (0: absent) when it was just read.
    bool is_known = false;
    Entry entry;
    uint64_t version = 0;
    // So many of the first waiting updates had come when that was read. Only
    // they may be answered by it alone: since it was read, others may have
    // written, and been answered, before a later update came.
    size_t covered = 0;
    int attempts = 0;       // in a row that met other writers
    absl::Time first_lost;  // when the first of them ended
  };

  struct HashOfKey {
    size_t operator()(const Key* key) const { return key->hash; }
  };
  struct SameName {
    bool operator()(const Key* a, const Key* b) const {
      return a == b || a->name == b->name;
    }
  };

  // Returns the key, and whether it is new.
  std::pair<Key*, bool> Open(std::string_view name);
  void Close(Key* key);
  void Enqueue(std::string_view name, const Update& update);
  // Takes the next step for a key that has no request at the store.
  void GoOn(Key* key);
  // Returns how many of the first updates one mutation can do. Returns 0 if
  // the store cannot decide them, or if others wait after them: all together
  // need two requests.
  static size_t CountDirect(const Key& key);
  void SendDirect(Key* key, size_t count);
  void OnDirect(Key* key, absl::StatusOr<WriteResult>&& result);
  // Writes the replies of the applied updates, which one mutation has done.
  static void ReplyToDirect(const Key& key, WriteResult&& result);
  // Returns false if the first update depends on what the key has.
  static bool TryOverwrite(Key* key);
  void Read(Key* key);
  void OnRead(Key* key, absl::StatusOr<ReadResult> result);
  // Stops before an update that needs the side thread.
  static void Apply(Key* key, size_t max_count);
  void ApplyAside(Key* key);
  // Writes the applied updates, or returns true after finishing them.
  bool Conclude(Key* key);
  // Returns true if the applied updates leave the key other than it was.
  static bool NeedsWrite(const Key& key);
  // The first waiting updates are those at work now.
  static void Take(Key* key, size_t count);
  void Write(Key* key);
  void OnWritten(Key* key, absl::StatusOr<WriteResult> result);
  // Those from `first` on wait again.
  void PutBack(Key* key, size_t first);
  void FinishApplied(Key* key, const absl::Status& status);

  Store* const store_;
  absl::flat_hash_map<const Key*, std::unique_ptr<Key>, HashOfKey, SameName>
      keys_;
  std::vector<std::unique_ptr<Key>> spare_;  // with the memory that they had
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_UPDATES_H_
