// Reads and writes the keys of a volume by the protocol's one rule: each write
// is a compare-and-put and carries the writer's generation. After a failed
// compare or an unknown outcome the key is read. A higher generation there ends
// the writer for good; otherwise it writes again.
//
// Copies of a writer that resume from one memory snapshot have one generation.
// So a key of the writer's own generation ends it too, if the writer knows
// neither its version nor its value.
//
// Requests are repeated until they succeed or the access fails. After that no
// callback runs any more.
//
// Thread-safety: none. Ownership: the access outlives the store's callbacks.
#ifndef WHALE_VOLUME_CORE_ACCESS_H_
#define WHALE_VOLUME_CORE_ACCESS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "volume/core/layout.h"
#include "volume/core/store.h"

namespace whale::volume {

class Access {
 public:
  using ReadDone = absl::AnyInvocable<void(Stored)>;
  // Bytes, or parts as for Store::PutParts.
  using Value =
      std::variant<std::string_view, std::span<const std::string_view>>;
  using Write = absl::FunctionRef<void(Value value)>;
  // Calls `write` once with the key's new value, or not at all to leave the key
  // as it is. `old` is null if the key was not read. Runs once for each try.
  using Decide = absl::AnyInvocable<void(Stored* old, Write write)>;
  using UpdateDone = absl::AnyInvocable<void(uint64_t version)>;

  static constexpr uint64_t kRefused = UINT64_MAX;

  Access(Store* store, Layout layout)
      : store_(store), layout_(std::move(layout)) {}

  // From now on, keys of a higher generation and later losses end the access.
  void Bind(uint64_t generation, uint64_t loss_mark) {
    generation_ = generation;
    loss_mark_ = loss_mark;
  }

  void Read(std::string key, ReadDone done);
  // The first try expects `known_version`; without one the key is read first.
  // A value that is lost cannot be compared: to write over it is a plain put.
  void Update(std::string key, std::optional<uint64_t> known_version,
              Decide decide, UpdateDone done);
  // As Update, but gives up if the pool is full: then `done` gets kRefused.
  // `known_version` may be 0 for a key that this generation has not written.
  // REQUIRES: the value has no parts.
  void UpdateIfSpace(std::string key, uint64_t known_version, bool reads_first,
                     Decide decide, UpdateDone done);
  // `done` gets nothing if the store cannot list.
  void List(const std::string& prefix, const std::string& cursor,
            absl::AnyInvocable<void(std::optional<Listing>)> done);
  // From a refusal until this call, obstacle() has the refusal, and reads do
  // not count as completed.
  void ForgetRefusal() { refusal_ = absl::OkStatus(); }
  // Writes `value`, whatever the key has from this or an earlier generation.
  void Overwrite(std::string key, std::optional<uint64_t> known_version,
                 std::string value, UpdateDone done);

  // Ends the access, unless it has failed before.
  void Fail(absl::Status why);
  // `what`: such as "a record is lost".
  absl::Status LossError(std::string_view what) const;
  absl::Status LostHeadError() const;
  absl::Status FencedError() const;
  absl::Status CopiedError() const;

  // OK until the access has failed.
  const absl::Status& status() const { return status_; }
  // Why requests are being repeated; OK if none is.
  const absl::Status& obstacle() const {
    return obstacle_.ok() ? refusal_ : obstacle_;
  }
  uint64_t completed() const { return completed_; }
  uint64_t retries() const { return retries_; }
  uint64_t generation() const { return generation_; }
  uint64_t loss_mark() const { return loss_mark_; }
  const Layout& layout() const { return layout_; }
  Store* store() const { return store_; }

 private:
  // A Read if it has no `decide`.
  struct Job {
    std::string key;
    std::optional<uint64_t> known_version;
    Decide decide;
    ReadDone read_done;
    UpdateDone update_done;
    bool is_hindered = false;
    bool gives_up_if_full = false;
    uint64_t put_hash = 0;  // with `gives_up_if_full`: of the last put's value
  };
  using JobPtr = std::unique_ptr<Job>;

  void StartUpdate(Job update, bool reads_first);
  void Get(JobPtr job);
  void OnRead(JobPtr job, Stored stored);
  void Try(JobPtr job, Stored* old, uint64_t version);
  void OnPut(JobPtr job, const absl::StatusOr<uint64_t>& version);
  void OnError(JobPtr job, const absl::Status& error);
  void CountCompleted(const Job& job);
  void EndHindrance(const Job& job);
  // Returns false if a reply must not be used.
  bool MayContinue();

  Store* const store_;
  const Layout layout_;
  uint64_t generation_ = UINT64_MAX;
  uint64_t loss_mark_ = UINT64_MAX;
  absl::Status status_;
  absl::Status obstacle_;
  absl::Status refusal_;
  // Keys and hashes of puts with an unknown outcome. A job may end without a
  // further put, as in a full pool, and then such a put can still land.
  std::set<std::pair<std::string, uint64_t>> unknown_puts_;
  uint64_t hindered_jobs_ = 0;
  uint64_t completed_ = 0;
  uint64_t retries_ = 0;
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CORE_ACCESS_H_
