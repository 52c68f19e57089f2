#include "gateway/draft/key_lists.h"

#include <utility>

#include "gateway/store/keyspace.h"

namespace whale::gateway {
namespace {

// Each list walks the index of every shard.
constexpr size_t kMaxLists = 64;
constexpr size_t kMaxListedBytes = 64 << 20;
constexpr size_t kListedKeyOverheadBytes = 64;

absl::Status OverListLimits() {
  return absl::InvalidArgumentError(
      "a script may list keys by at most 64 prefixes, and at most 64 MiB of "
      "them, counting 64 bytes more for each; nothing was written. Use SCAN in "
      "the client");
}

}  // namespace

const KeyLists::Keys* KeyLists::Find(int database, const std::string& prefix,
                                     bool may_want) {
  const auto found = lists_.find({database, prefix});
  if (found != lists_.end()) return &found->second;
  if (may_want && wanted_.size() <= kMaxLists)
    wanted_.emplace(database, prefix);
  return nullptr;
}

void KeyLists::ReadWanted(Keyspace* cluster, std::function<bool()> on_page,
                          absl::AnyInvocable<void(const absl::Status&)> done) {
  if (lists_.size() + wanted_.size() > kMaxLists) return done(OverListLimits());
  if (wanted_.empty()) return done(absl::OkStatus());
  const Name name = wanted_.extract(wanted_.begin()).value();
  WalkKeys(
      cluster->store(name.first), {.prefix = name.second},
      [this, cluster, &keys = lists_[name], on_page = std::move(on_page),
       done = std::move(done)](absl::StatusOr<KeyPage>& page) mutable {
        for (size_t i = 0; page.ok() && i < page->keys.size(); ++i) {
          bytes_ += page->keys[i].key.size() + kListedKeyOverheadBytes;
          keys.insert(std::move(page->keys[i].key));
        }
        if (!page.ok() || bytes_ > kMaxListedBytes) {
          done(page.ok() ? OverListLimits() : AsReadFailure(page.status()));
          return false;
        }
        if (!on_page()) {
          done(absl::OkStatus());
          return false;
        }
        if (!page->cursor.empty()) return true;
        ReadWanted(cluster, std::move(on_page), std::move(done));
        return false;
      });
}

}  // namespace whale::gateway
