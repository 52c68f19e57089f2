// A key with its value and lifetime, while commands look at it and change it.
//
// A hash or set stays decoded from its first use on, and is encoded when its
// value is needed. So many changes of it cost no more than their own size.
//
// Thread-safety: none, also for const functions.
#ifndef WHALE_GATEWAY_STORE_ENTRY_H_
#define WHALE_GATEWAY_STORE_ENTRY_H_

#include <cstdint>
#include <forward_list>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/check.h"
#include "gateway/store/collection.h"
#include "gateway/store/expiry.h"
#include "whale/client.h"

namespace whale::gateway {

class Entry {
 public:
  // A key that does not exist.
  Entry() = default;
  // `omitted_bytes`: of a value of which `read` has only the beginning.
  explicit Entry(ReadResult&& read, uint32_t omitted_bytes = 0)
      : exists_(true),
        is_typed_(read.typed),
        omitted_bytes_(omitted_bytes),
        value_(std::move(read.value)),
        expiry_{.lifetime = read.lifetime, .at = read.expires},
        version_(read.version) {}
  // As if it had been read with what this has now.
  Entry Copy() const;

  bool exists() const { return exists_; }
  // The value is a hash or set, and not a string.
  bool is_typed() const { return is_typed_; }
  // As TYPE replies it.
  std::string_view type_name() const {
    if (decoded_ != nullptr) return TypeNameOf(decoded_->collection.type());
    if (is_typed_) return TypeNameOf(value_);
    return exists_ ? "string" : "none";
  }
  // The entry has only the beginning of its value. It can tell all else, and
  // its value can be replaced.
  bool is_head() const { return omitted_bytes_ != 0; }
  // Of the whole value.
  size_t length() const { return value_bytes() + omitted_bytes_; }
  // Empty if the key does not exist. REQUIRES: it is no head.
  const std::string& value() const {
    WHALE_DCHECK(!is_head());
    if (is_stale_) [[unlikely]] {
      value_ = decoded_->collection.Encode();
      is_stale_ = false;
    }
    return value_;
  }
  // Of what the entry has of its value.
  size_t value_bytes() const {
    return is_stale_ ? decoded_->collection.encoded_bytes() : value_.size();
  }
  // About what the elements of a decoded hash or set take beside their bytes.
  size_t decoded_bytes() const {
    return decoded_ == nullptr
               ? 0
               : decoded_->collection.size() * 2 * sizeof(Collection::Element);
  }
  // Returns null unless the value is a valid hash or set.
  const Collection* collection() const;
  const Expiry& expiry() const { return expiry_; }

  // The key keeps its lifetime. A new one stays.
  void SetValue(std::string value, bool is_typed = false) {
    is_typed_ = is_typed;
    exists_ = is_changed_ = true;
    value_ = std::move(value);
    omitted_bytes_ = 0;
    decoded_.reset();
    is_stale_ = false;
  }
  // The same for a change in place. REQUIRES: the value is not typed.
  std::string& MutableString() {
    exists_ = is_changed_ = true;
    return value_;
  }
  // These return how many are new, or removed. Nullopt: the value would be too
  // long, and is unchanged. They end the views of collection(). REQUIRES: the
  // key is absent, or a collection of this type.
  std::optional<size_t> PutElements(CollectionType type,
                                    std::vector<Collection::Element> elements);
  size_t RemoveElements(std::span<const std::string_view> names);
  // Deletes the key if the lifetime is over already. REQUIRES: the key exists.
  void SetExpiry(const Expiry& expiry) {
    if (expiry.is_over()) {
      Delete();
      return;
    }
    is_changed_ = has_new_lifetime_ = true;
    expiry_ = expiry;
  }
  void Delete() {
    SetValue({});
    exists_ = false;
    has_new_lifetime_ = true;  // a key that follows has its own
    expiry_ = {};
  }

  bool is_changed() const { return is_changed_; }
  bool has_new_lifetime() const { return has_new_lifetime_; }
  // That it was read with; 0 if it was absent.
  uint64_t version() const { return version_; }

 private:
  struct Decoded {
    Collection collection;
    std::forward_list<std::string> bytes = {};  // that it views
    size_t kept_bytes = 0;
  };

  bool exists_ = false;
  bool is_typed_ = false;
  mutable bool is_stale_ = false;  // only `decoded_` has the value
  uint32_t omitted_bytes_ = 0;
  mutable std::string value_;
  mutable std::unique_ptr<Decoded> decoded_;
  Expiry expiry_;
  uint64_t version_ = 0;
  bool is_changed_ = false;
  bool has_new_lifetime_ = false;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STORE_ENTRY_H_
