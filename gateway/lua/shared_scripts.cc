#include "gateway/lua/shared_scripts.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "gateway/session/session.h"
#include "gateway/store/collection.h"
#include "gateway/store/script_keys.h"

namespace whale::gateway {
namespace {

// The largest script fits.
constexpr size_t kMaxScriptKeyBytes = (1 << 20) + 1024;
// Each attempt that is lost has let another gateway's script in.
constexpr int kMaxStoreAttempts = 100;
// A client with a read-only token may load scripts all the time.
constexpr int64_t kShareWarningPauseSeconds = 60;

void WarnOfSharing(Facts* facts, const std::string& text) {
  const int64_t now_s = absl::ToUnixSeconds(absl::Now());
  if (now_s < facts->share_warning_pauses_until_s) return;
  facts->share_warning_pauses_until_s = now_s + kShareWarningPauseSeconds;
  facts->log(Severity::kWarning, "scripts may differ between gateways", text);
}

// The requests of one command, which waits for them only for a short time.
struct ScriptRequests {
  static std::shared_ptr<ScriptRequests> Begin(
      Call& call, size_t count, absl::AnyInvocable<void()> done) {
    auto requests = std::make_shared<ScriptRequests>(
        ScriptRequests{.facts = &call.facts(),
                       .store = &call.session().database()->cluster(),
                       .left = count,
                       .done = std::move(done)});
    call.session().host().AfterShortWait([weak = std::weak_ptr(requests)] {
      if (const auto late = weak.lock()) late->EndWait();
    });
    return requests;
  }

  // One request has ended. `what` it has failed to do, if it has.
  void Arrive(const absl::Status& status, const char* what) {
    if (!status.ok() && !absl::IsNotFound(status)) {
      WarnOfSharing(facts,
                    absl::StrCat("cannot ", what, ": ", status.message()));
    }
    if (--left == 0) EndWait();
  }
  void EndWait() {
    if (done != nullptr) std::exchange(done, nullptr)();
  }

  Facts* facts;
  ClusterStore* store;
  size_t left;
  absl::AnyInvocable<void()> done;
};

// Texts by SHA-1. Any client that may write can overwrite the key, so a value
// of another form counts as empty.
Collection StoredScriptsIn(const absl::StatusOr<ReadResult>& read) {
  std::optional<Collection> scripts =
      read.ok() ? Collection::Decode(read->value) : std::nullopt;
  return scripts && scripts->type() == CollectionType::kHash
             ? *std::move(scripts)
             : Collection(CollectionType::kHash);
}

struct ScriptToStore {
  std::string sha;
  std::string text;
  int attempts = 0;
};

void AddAsNewest(const ScriptToStore& script, Collection* scripts,
                 Facts* facts) {
  const std::string_view own[] = {script.sha};
  scripts->Remove(own);
  scripts->Put(script.sha, script.text);
  while (scripts->encoded_bytes() > kMaxScriptKeyBytes && scripts->size() > 1) {
    const std::string_view oldest[] = {scripts->elements().front().name};
    scripts->Remove(oldest);
    WarnOfSharing(facts,
                  "old scripts make way for new ones in the cluster; pass "
                  "values as arguments, not in the text of scripts");
  }
}

void TryToStore(const std::shared_ptr<ScriptToStore>& script,
                const std::shared_ptr<ScriptRequests>& requests) {
  static constexpr char kWhat[] = "store a script";
  const auto on_written = [script,
                           requests](const absl::StatusOr<WriteResult>& write) {
    if (absl::IsFailedPrecondition(write.status()) &&
        ++script->attempts < kMaxStoreAttempts) {
      return TryToStore(script, requests);
    }
    requests->Arrive(write.status(), kWhat);
  };
  const std::string key = ScriptKey(script->sha[0]);
  requests->store->Get(key, [script, requests, key, on_written](
                                const absl::StatusOr<ReadResult>& read) {
    Collection scripts = StoredScriptsIn(read);
    const Collection::Element* const found = scripts.Find(script->sha);
    if ((!read.ok() && !absl::IsNotFound(read.status())) ||
        (found != nullptr && found->value == script->text)) {
      return requests->Arrive(read.status(), kWhat);
    }
    AddAsNewest(*script, &scripts, requests->facts);
    const std::string value = scripts.Encode();
    requests->store->Write({.type = MutationType::kPut,
                            .key = key,
                            .value = value,
                            .if_version = read.ok() ? read->version : 0},
                           on_written);
  });
}

void CacheStoredScripts(const Collection& stored,
                        const std::set<std::string>& shas, ScriptCache* cache) {
  for (const std::string& sha : shas) {
    const Collection::Element* const found = stored.Find(sha);
    if (found == nullptr) continue;
    absl::StatusOr<Script> script = ParseScript(found->value);
    // Else one client could choose what runs with the token of another.
    if (!script.ok() || script->sha != sha) continue;
    cache->Add(std::make_shared<const Script>(*std::move(script)),
               /*is_loaded=*/false);
  }
}

bool IsSha1(std::string_view text) {
  return text.size() == 40 && std::ranges::all_of(text, absl::ascii_isxdigit);
}

}  // namespace

void StoreScript(Call& call, std::string_view text,
                 absl::AnyInvocable<void()> done) {
  TryToStore(std::make_shared<ScriptToStore>(ScriptToStore{
                 .sha = Sha1Hex(text), .text = std::string(text)}),
             ScriptRequests::Begin(call, 1, std::move(done)));
}

void FetchScripts(Call& call, std::span<const std::string_view> shas,
                  absl::AnyInvocable<void()> done) {
  std::map<char, std::set<std::string>> missing;  // by their first digit
  for (const std::string_view sha : shas) {
    if (!IsSha1(sha) || call.facts().scripts.Find(sha) != nullptr) continue;
    const std::string lower = absl::AsciiStrToLower(std::string(sha));
    missing[lower[0]].insert(lower);
  }
  if (missing.empty()) return done();
  const auto requests =
      ScriptRequests::Begin(call, missing.size(), std::move(done));
  for (auto& of_key : missing) {
    requests->store->Get(
        ScriptKey(of_key.first), [requests, wanted = std::move(of_key.second)](
                                     const absl::StatusOr<ReadResult>& read) {
          CacheStoredScripts(StoredScriptsIn(read), wanted,
                             &requests->facts->scripts);
          requests->Arrive(read.status(), "read the stored scripts");
        });
  }
}

void DeleteStoredScripts(Call& call, absl::AnyInvocable<void()> done) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  const auto requests =
      ScriptRequests::Begin(call, kDigits.size(), std::move(done));
  for (const char digit : kDigits) {
    requests->store->Write(
        DeleteOf(ScriptKey(digit)),
        [requests](const absl::StatusOr<WriteResult>& write) {
          requests->Arrive(write.status(), "delete the stored scripts");
        });
  }
}

}  // namespace whale::gateway
