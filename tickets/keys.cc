#include "tickets/keys.h"

#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>

#include <algorithm>
#include <cstring>

#include "common/check.h"

namespace whale::tickets {

Secret Code(const Secret& secret, CodeFor purpose,
            std::initializer_list<std::span<const std::byte>> parts) {
  std::array<uint8_t, 1 + kMaxCodedBytes> text;
  text[0] = static_cast<uint8_t>(purpose);
  size_t length = 1;
  for (const std::span<const std::byte> part : parts) {
    WHALE_CHECK(part.size() <= text.size() - length);
    std::memcpy(text.data() + length, part.data(), part.size());
    length += part.size();
  }
  Secret code;
  static_assert(sizeof(code) == 32);  // of SHA-256
  // A program or its environment can keep GnuTLS from starting by itself.
  [[maybe_unused]] static const int once = gnutls_global_init();
  // OpenSSL would first load all its algorithms, and so delay a client's first
  // call by milliseconds.
  WHALE_CHECK(gnutls_hmac_fast(GNUTLS_MAC_SHA256, secret.data(), secret.size(),
                               text.data(), length, code.data()) == 0);
  return code;
}

bool SameCode(std::span<const uint8_t> a, std::span<const uint8_t> b) {
  return a.size() == b.size() &&
         gnutls_memcmp(a.data(), b.data(), a.size()) == 0;
}

Key MakeKey(const Secret& seed, uint32_t number) {
  return {.number = number,
          .secret = Code(seed, CodeFor::kNewKey,
                         {std::as_bytes(std::span(&number, 1))})};
}

KeyRing::KeyRing(const proto::TicketKeys& keys)
    : signs_with_(keys.signs_with()) {
  for (const proto::TicketKey& from : keys.keys()) {
    Key key{.number = from.number()};
    if (key.number == 0 || from.secret().size() != key.secret.size()) continue;
    std::copy(from.secret().begin(), from.secret().end(), key.secret.begin());
    keys_.push_back(key);
  }
}

const Key* KeyRing::Find(uint32_t number) const {
  const auto it = std::find_if(keys_.begin(), keys_.end(), [&](const Key& key) {
    return key.number == number;
  });
  return it == keys_.end() ? nullptr : &*it;
}

}  // namespace whale::tickets
