#include "gateway/key_lists.h"

#include <utility>

#include "absl/random/random.h"
#include "gateway/database.h"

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

KeyLists::KeyLists() : seed_(absl::Uniform<uint64_t>(absl::BitGen())) {}

const KeyLists::Keys* KeyLists::Find(int database, const std::string& prefix) {
  const auto found = lists_.find({database, prefix});
  if (found != lists_.end()) return &found->second;
  if (wanted_.size() <= kMaxLists) wanted_.emplace(database, prefix);
  return nullptr;
}

void KeyLists::ReadWanted(Database* cluster,
                          absl::AnyInvocable<void(const absl::Status&)> done) {
  cluster_ = cluster;
  done_ = std::move(done);
  if (lists_.size() + wanted_.size() > kMaxLists) return End(OverListLimits());
  ReadPage("");
}

void KeyLists::ReadPage(std::string cursor) {
  if (wanted_.empty()) return End(absl::OkStatus());
  const auto& [database, prefix] = *wanted_.begin();
  cluster_->store(database).ListKeys(
      {.prefix = prefix, .cursor = std::move(cursor)},
      [this](absl::StatusOr<ListResult> page) {
        if (!page.ok()) return End(AsReadFailure(page.status()));
        Keys& keys = lists_[*wanted_.begin()];
        for (ListedKey& listed : page->keys) {
          bytes_ += listed.key.size() + kListedKeyOverheadBytes;
          keys.insert(std::move(listed.key));
        }
        if (bytes_ > kMaxListedBytes) return End(OverListLimits());
        if (page->cursor.empty()) wanted_.erase(wanted_.begin());
        ReadPage(std::move(page->cursor));
      });
}

void KeyLists::End(const absl::Status& status) {
  std::exchange(done_, nullptr)(status);
}

}  // namespace whale::gateway
