#include "gateway/store/keyspace.h"

#include <string>
#include <string_view>
#include <utility>

#include "common/units.h"
#include "gateway/protocol/numbers.h"

namespace whale::gateway {
namespace {

// One of the databases 1 to 15.
class NumberedStore final : public Store {
 public:
  NumberedStore(Store* store, int number) : store_(*store), number_(number) {}

  void Head(std::string_view key, HeadDone&& done) override {
    store_.Head(Stored(key), std::move(done));
  }
  void Get(std::string_view key, Client::ReadDone&& done) override {
    store_.Get(Stored(key), std::move(done));
  }
  void GetInto(std::string_view key, client::ReadSink* sink, uint32_t index,
               size_t max_bytes) override {
    store_.GetInto(Stored(key), sink, index, max_bytes);
  }
  void Write(const Mutation& mutation, Client::WriteDone&& done) override {
    const std::string key = Stored(mutation.key);
    Mutation stored = mutation;
    stored.key = key;
    store_.Write(stored, std::move(done));
  }
  // A prefix that no key can have is shortened, so callers must match the keys.
  void ListKeys(const ListOptions& options, ListDone done) override {
    ListOptions stored = options;
    stored.prefix = Stored(options.prefix).substr(0, kMaxKeyBytes);
    stored.with_reserved = true;
    store_.ListKeys(
        stored, [done = std::move(done)](absl::StatusOr<KeyPage> page) mutable {
          if (page.ok()) {
            for (ListedKey& listed : page->keys) {
              listed.key.erase(0, kDatabasePrefixBytes);
            }
          }
          done(std::move(page));
        });
  }

 private:
  std::string Stored(std::string_view key) const {
    return StoredKey(number_, key);
  }

  Store& store_;
  const int number_;
};

}  // namespace

bool Keyspace::has_groups() const {
  const KeyPlacement groups = placement();
  return groups.shards == 1 || groups.key_tags;
}

Store& Keyspace::Open(int number) {
  std::unique_ptr<Store>& store = numbered_[number - 1];
  if (store == nullptr) store = std::make_unique<NumberedStore>(store_, number);
  return *store;
}

std::optional<int> ParseDatabase(std::string_view text) {
  const int64_t number = ParseInteger(text).value_or(-1);
  if (number < 0 || number >= kDatabaseCount) return std::nullopt;
  return static_cast<int>(number);
}

}  // namespace whale::gateway
