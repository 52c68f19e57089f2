// Commands that give the value of one key to another. Within a group they
// run on a draft. Across groups, other clients can see both keys for a moment.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "gateway/command.h"
#include "gateway/draft.h"
#include "gateway/session.h"

namespace whale::gateway {
namespace {

struct CopyOptions {
  bool replaces = false;              // the other key may exist
  bool renames = false;               // the first key goes
  std::optional<int> other_database;  // of the target of COPY
  void (*reply)(Call& call, bool is_done) = nullptr;
};

// A rename gives up when others have changed its source so many times.
constexpr int kMaxRenameAttempts = 100;

// Reads the source, writes the target, and for a rename deletes the source if
// that still has the version that was read. Otherwise the target has a stale
// value: the rename starts again, or takes the target back.
class Transfer : public std::enable_shared_from_this<Transfer> {
 public:
  Transfer(Call* call, const CopyOptions& options)
      : call_(*call),
        options_(options),
        // A rename tries an absent target first, which it could take back.
        overwrites_(options.replaces && !options.renames) {}

  void ReadSource() {
    call_.store().Get(
        call_[1], [self = shared_from_this()](absl::StatusOr<ReadResult> read) {
          self->OnSource(std::move(read));
        });
  }

 private:
  Store& target() {
    return call_.session().database()->store(
        options_.other_database.value_or(call_.database()));
  }

  Client::WriteDone Then(
      void (Transfer::*next)(const absl::StatusOr<WriteResult>&)) {
    return [self = shared_from_this(),
            next](const absl::StatusOr<WriteResult>& result) {
      ((*self).*next)(result);
    };
  }

  void OnSource(absl::StatusOr<ReadResult> read) {
    if (read.ok()) {
      if (call_[1] == call_[2] && !options_.other_database) {
        return Finish(options_.replaces);
      }
      source_ = *std::move(read);
      WriteTarget();
    } else if (!absl::IsNotFound(read.status())) {
      Fail(AsReadFailure(read.status()));
    } else if (options_.renames) {
      TakeBack("ERR no such key");
    } else {
      Finish(/*is_done=*/false);
    }
  }

  void WriteTarget() {
    Mutation put{
        .key = call_[2],
        .value = source_.value,
        .options = {.expires = source_.expires, .typed = source_.typed}};
    if (!overwrites_ || target_version_ != 0) put.if_version = target_version_;
    target().Write(put, Then(&Transfer::OnTarget));
  }

  void OnTarget(const absl::StatusOr<WriteResult>& put) {
    if (put.ok()) {
      if (!options_.renames) return Finish(/*is_done=*/true);
      target_version_ = put->version;
      call_.cluster().Write(DeleteOf(call_[1], source_.version),
                            Then(&Transfer::OnSourceDeleted));
    } else if (target_version_ != 0 ||
               !absl::IsFailedPrecondition(put.status())) {
      Fail(put.status());
    } else if (options_.replaces) {
      overwrites_ = true;
      WriteTarget();
    } else {
      Finish(/*is_done=*/false);
    }
  }

  void OnSourceDeleted(const absl::StatusOr<WriteResult>& deleted) {
    if (deleted.ok()) return Finish(/*is_done=*/true);
    if (!absl::IsFailedPrecondition(deleted.status()) &&
        !absl::IsNotFound(deleted.status())) {
      return Fail(deleted.status());
    }
    if (++attempts_ < kMaxRenameAttempts) return ReadSource();
    TakeBack("TRYAGAIN nothing was renamed: others keep changing the key");
  }

  // Finishes with `error` if the target is as it was before.
  void TakeBack(std::string_view error) {
    if (target_version_ == 0) return call_.FinishWithError(error);
    if (overwrites_) {
      return Fail(absl::AbortedError("another client has changed the old key"));
    }
    target().Write(DeleteOf(call_[2], target_version_),
                   [self = shared_from_this(),
                    error](const absl::StatusOr<WriteResult>& deleted) {
                     if (!deleted.ok()) return self->Fail(deleted.status());
                     self->call_.FinishWithError(error);
                   });
  }

  void Fail(const absl::Status& status) {
    if (target_version_ == 0) return call_.FinishWithError(status);
    call_.FinishWithError(
        absl::StrCat("UNCERTAIN the new key has been written, and the rename "
                     "did not end; read both keys (",
                     status.message(), ")"));
  }

  void Finish(bool is_done) {
    options_.reply(call_, is_done);
    call_.Finish();
  }

  Call& call_;
  const CopyOptions options_;
  bool overwrites_;
  ReadResult source_{};
  uint64_t target_version_ = 0;  // written here; 0: not yet
  int attempts_ = 0;
};

void CopyOnDraft(Call& call, const CopyOptions& options) {
  Draft& draft = *call.draft();
  const int database = options.other_database.value_or(call.database());
  const Entry& source = draft.entry(call.database(), call[1]);
  const bool is_taken = draft.entry(database, call[2]).exists();
  if (!source.exists() && options.renames) {
    return call.FinishWithError("ERR no such key");
  }
  const bool is_done = source.exists() && (options.replaces || !is_taken);
  if (is_done && (call[1] != call[2] || options.other_database)) {
    Entry& target = draft.mutable_entry(database, call[2]);
    target.SetValue(source.value(), source.is_typed());
    target.SetExpiry(source.expiry());
    if (options.renames) draft.mutable_entry(call.database(), call[1]).Delete();
  }
  options.reply(call, is_done);
  call.Finish();
}

void RunCopyWith(Call& call, const CopyOptions& options) {
  if (call.draft() != nullptr) return CopyOnDraft(call, options);
  call.KeepArguments();
  std::make_shared<Transfer>(&call, options)->ReadSource();
}

void ReplyDone(Call& call, bool is_done) {
  call.reply().Integer(is_done ? 1 : 0);
}

// COPY FROM TO [DB NUMBER] [REPLACE]
void RunCopy(Call& call) {
  CopyOptions options{.reply = &ReplyDone};
  for (size_t i = 3; i < call.size(); ++i) {
    if (call.Is(i, "replace")) {
      options.replaces = true;
    } else if (call.Is(i, "db") && i + 1 < call.size()) {
      options.other_database = call.DatabaseAt(++i);
      if (!options.other_database) return;
      if (options.other_database == call.database())
        options.other_database.reset();
    } else {
      call.FinishWithSyntaxError();
      return;
    }
  }
  if (call[1] == call[2] && !options.other_database) {
    return call.FinishWithError(
        "ERR source and destination objects are the same");
  }
  RunCopyWith(call, options);
}

constexpr Command kCopies[] = {
    {"copy", -3, kWrites | kNamesDatabase, 1, 2, 1, "generic",
     "Gives the value of a key to another one", &RunCopy},
    {"rename", 3, kWrites, 1, 2, 1, "generic", "Gives a key another name",
     [](Call& call) {
       RunCopyWith(call,
                   {.replaces = true,
                    .renames = true,
                    .reply = [](Call& done, bool) { done.reply().Ok(); }});
     }},
    {"renamenx", 3, kWrites, 1, 2, 1, "generic",
     "Gives a key another name that no key has",
     [](Call& call) {
       RunCopyWith(call, {.renames = true, .reply = &ReplyDone});
     }},
};

}  // namespace

std::span<const Command> CopyCommands() { return kCopies; }

}  // namespace whale::gateway
