// One command of a client, from its arguments to its reply.
//
// A command's function gets the call, starts what it needs at the store, and
// returns. Some time later, perhaps at once, the call is finished with its
// reply.
//
// Thread-safety: none. Ownership: the session owns its calls. A call lives
// until it is finished, also if its client is gone.
#ifndef WHALE_GATEWAY_CALL_H_
#define WHALE_GATEWAY_CALL_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"
#include "gateway/entry.h"
#include "gateway/mutation.h"
#include "gateway/reply.h"
#include "gateway/store.h"

namespace whale::gateway {

class AtomicWork;
class Draft;
class Session;
struct Command;

class Call {
 public:
  // Writes the reply from what a key has. Does not finish the call.
  using Answer = void (*)(Call& call, const Entry& entry);
  // Changes an entry as the command's arguments say, and writes the reply. May
  // run again on another entry, if somebody has changed the key meanwhile. Does
  // not finish the call.
  using Change = void (*)(Call& call, Entry& entry);

  explicit Call(Session* session);
  // A command of a transaction or script. The arguments outlive the call.
  Call(Session* session, Draft* draft, const Command& command,
       std::span<const std::string_view> arguments, int database);
  ~Call();
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  const Command& command() const { return *command_; }
  size_t size() const { return arguments_.size(); }
  // 0: the command's name. Valid while the command's function runs, and after
  // KeepArguments until the call is finished.
  std::string_view operator[](size_t i) const { return arguments_[i]; }
  std::span<const std::string_view> arguments() const { return arguments_; }
  void KeepArguments();
  // Returns true if argument `i` is this word, in any case.
  bool Is(size_t i, std::string_view word) const;

  Session& session() { return *session_; }
  // The database that was selected when the call started.
  int database() const { return database_; }
  // It was queued by MULTI.
  bool is_queued() const { return is_queued_; }
  // Null unless the call runs on a draft. It must change nothing else then.
  Draft* draft() const { return draft_; }
  // The keys of the call's database, or its draft.
  KeyStore& store();
  // The same for what never happens on a draft.
  Store& cluster();
  // A read has looked up this key.
  void CountLookup(std::string_view key, bool is_hit);
  // The command has seen that the key exists. WATCH needs to know.
  void OnKeyFound(std::string_view key);

  Reply& reply() { return reply_; }
  // The reply is complete. The call must not be used after these.
  void Finish();
  bool is_finished() const { return is_finished_; }
  void FinishWithError(std::string_view text);
  void FinishWithError(const absl::Status& status);
  void FinishWithSyntaxError() { FinishWithError("ERR syntax error"); }
  // For reads, before they keep `bytes` more for their reply. Returns false if
  // the client has too much to read first; then the call must be deferred.
  bool Hold(size_t bytes);
  // Drops the reply. The command's function runs again when there is space.
  // REQUIRES: the call has kept its arguments and has written nothing.
  void Defer();
  // Lets the call run while no other one of its client does. Returns false if
  // earlier ones still run; then the command's function runs again later.
  bool RunAlone();
  bool runs_alone() const { return is_exclusive_; }
  // Returns the database that an argument names; or nullopt, with the call
  // finished.
  std::optional<int> DatabaseAt(size_t argument);

  // These use the key that is argument 1, and finish the call.
  void Read(Answer answer);
  // For what a mutation can say; see mutation.h. It needs no key, and refers
  // only to arguments.
  void Write(const Mutation& mutation, ReplyForm form);
  // For all other changes; see updates.h.
  void Update(Change change);
  // That of Write, without its key, while it is among the updates.
  const Mutation& mutation() const { return mutation_; }
  // Writes the reply to Write.
  void ReplyTo(const Outcome& outcome);
  // Returns false, with WRONGTYPE as the reply, if the command is for strings
  // and the entry is none.
  bool TakesTypeOf(const Entry& entry) {
    return !entry.is_typed() || TakesTypedValue();
  }

  // See atomic_work.h.
  void Adopt(std::unique_ptr<AtomicWork> work);
  // Also drops the reply.
  void DropWork();
  AtomicWork* work() const { return work_.get(); }

 private:
  friend class Session;
  // Makes the call as good as new.
  void Recycle();
  void CountAsLargeWrite();
  bool TakesTypedValue();
  // Copies the bytes of the views, and makes them refer to the copies.
  void Keep(std::span<std::string_view> views);
  // As KeepArguments, for those that the mutation refers to.
  void KeepMutation();

  Session* const session_;
  Draft* const draft_ = nullptr;
  std::unique_ptr<AtomicWork> work_;
  const Command* command_ = nullptr;
  int database_ = 0;
  std::vector<std::string_view> arguments_;
  std::string kept_;  // begins with the bytes of Keep
  bool has_kept_ = false;
  size_t bytes_ = 0;  // of all arguments
  Mutation mutation_;
  ReplyForm reply_form_ = nullptr;
  Reply reply_;
  absl::InlinedVector<uint64_t, 1> key_hashes_;
  bool is_exclusive_ = false;  // runs while no other call of the session does
  bool is_queued_ = false;     // by MULTI
  bool has_run_ = false;       // its command's function
  bool is_deferred_ = false;
  bool is_large_write_ = false;  // may fetch a value, and cannot be deferred
  bool is_finished_ = false;
  size_t held_bytes_ = 0;  // by Hold
  int64_t started_ns_ = 0;
  uint32_t timed_for_ = 0;  // calls that its time stands for; 0: not timed
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_CALL_H_
