#include "gateway/state/script_cache.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "common/status_macros.h"

namespace whale::gateway {
namespace {

constexpr size_t kMaxScriptBytes = 1 << 20;
// Only no-writes has an effect here.
constexpr std::array<absl::string_view, 5> kShebangFlags = {
    "no-writes", "allow-oom", "allow-stale", "no-cluster",
    "allow-cross-slot-keys"};

// "#!lua flags=a,b"
absl::Status ParseShebang(const std::string& line, Script* script) {
  const std::vector<absl::string_view> words =
      absl::StrSplit(line, absl::ByAnyChar(" \t\r"), absl::SkipEmpty());
  if (words[0] != "#!lua") {
    return absl::InvalidArgumentError(
        absl::StrCat("Unexpected engine in script shebang: ", words[0]));
  }
  for (size_t i = 1; i < words.size(); ++i) {
    absl::string_view flags = words[i];
    if (!absl::ConsumePrefix(&flags, "flags=")) {
      return absl::InvalidArgumentError(
          absl::StrCat("Unknown lua shebang option: ", words[i]));
    }
    for (const absl::string_view flag :
         absl::StrSplit(flags, ',', absl::SkipEmpty())) {
      if (std::ranges::count(kShebangFlags, flag) == 0) {
        return absl::InvalidArgumentError(
            absl::StrCat("Unexpected flag in script shebang: ", flag));
      }
      script->is_read_only |= flag == "no-writes";
    }
  }
  return absl::OkStatus();
}

bool NamesListing(absl::string_view source) {
  constexpr std::array<absl::string_view, 4> kNames = {"keys", "scan", "dbsize",
                                                       "randomkey"};
  for (const absl::string_view text :
       absl::StrSplit(source, absl::ByAnyChar("'\""))) {
    for (const absl::string_view name : kNames) {
      if (absl::EqualsIgnoreCase(text, name)) return true;
    }
  }
  return false;
}

}  // namespace

std::string Sha1Hex(std::string_view text) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned int length = 0;
  EVP_Digest(text.data(), text.size(), digest.data(), &length, EVP_sha1(),
             nullptr);
  return absl::BytesToHexString(
      absl::string_view(reinterpret_cast<const char*>(digest.data()), length));
}

absl::StatusOr<Script> ParseScript(std::string_view text) {
  if (text.size() > kMaxScriptBytes) {
    return absl::InvalidArgumentError(
        "a script has at most 1 MiB; pass values as arguments");
  }
  Script script{.sha = Sha1Hex(text)};
  if (text.starts_with("#!")) {
    const std::string line(text.substr(0, text.find('\n')));
    WHALE_RETURN_IF_ERROR(ParseShebang(line, &script));
    text.remove_prefix(line.size());  // the line numbers stay
  }
  script.source = text;
  script.may_list_keys = NamesListing(script.source);
  return script;
}

bool ScriptCache::HasSpaceFor(const Script& script) const {
  return scripts_.size() < kMaxScripts &&
         bytes_ + script.source.size() <= kMaxBytes;
}

bool ScriptCache::Add(std::shared_ptr<const Script> script, bool is_loaded) {
  const std::lock_guard lock(mutex_);
  if (const auto found = scripts_.find(script->sha); found != scripts_.end()) {
    found->second.is_loaded |= is_loaded;
    return true;
  }
  if (!HasSpaceFor(*script)) {
    absl::erase_if(scripts_, [this](const auto& entry) {
      if (entry.second.is_loaded) return false;
      bytes_ -= entry.second.script->source.size();
      return true;
    });
    if (!HasSpaceFor(*script)) return false;
  }
  bytes_ += script->source.size();
  Cached& cached = scripts_[script->sha];
  cached = {std::move(script), is_loaded};
  return true;
}

std::shared_ptr<const Script> ScriptCache::Find(std::string_view sha) const {
  const std::string lower =
      absl::AsciiStrToLower(absl::string_view(sha.data(), sha.size()));
  const std::lock_guard lock(mutex_);
  const auto found = scripts_.find(lower);
  return found == scripts_.end() ? nullptr : found->second.script;
}

void ScriptCache::Remove(const std::string& sha) {
  const std::lock_guard lock(mutex_);
  const auto found = scripts_.find(sha);
  if (found == scripts_.end()) return;
  bytes_ -= found->second.script->source.size();
  scripts_.erase(found);
}

void ScriptCache::Clear() {
  const std::lock_guard lock(mutex_);
  scripts_.clear();
  bytes_ = 0;
}

size_t ScriptCache::size() const {
  const std::lock_guard lock(mutex_);
  return scripts_.size();
}

}  // namespace whale::gateway
