// Parses the entries of a bundle's reply (proto/get_bundle.h), which a snapshot
// has too.
//
// Thread-safety: pure functions.
#ifndef WHALE_CLIENT_BASE_BUNDLE_ENTRY_H_
#define WHALE_CLIENT_BASE_BUNDLE_ENTRY_H_

#include <cstring>
#include <string_view>

#include "client/base/read_sink.h"
#include "common/units.h"
#include "proto/get_bundle.h"

namespace whale::client {

template <typename Part>
bool TakeBundlePart(std::string_view* body, Part* part) {
  if (body->size() < sizeof(Part)) return false;
  std::memcpy(part, body->data(), sizeof(Part));
  body->remove_prefix(sizeof(Part));
  return true;
}

// Returns false if `body` does not begin with a well-formed entry. A head comes
// out as kFound, with the length of its own bytes.
inline bool TakeBundleEntry(std::string_view* body, bool wants_heads,
                            wire::BundleEntry* entry, ValueView* found) {
  using Entry = wire::BundleEntry;
  if (!TakeBundlePart(body, entry)) return false;
  if (entry->kind != Entry::kFound) {
    if (entry->value_bytes > kMaxValueBytes) return false;
    if (entry->kind != Entry::kCut) return entry->kind < Entry::kFound;
    if (!wants_heads || entry->value_bytes <= wire::kHeadBytes) return false;
    found->omitted_bytes = entry->value_bytes - wire::kHeadBytes;
    entry->value_bytes = wire::kHeadBytes;
    entry->kind = Entry::kFound;
  }
  wire::BundleTtl ttl{};
  if ((entry->has_ttl != 0 && !TakeBundlePart(body, &ttl)) ||
      entry->value_bytes > body->size()) {
    return false;
  }
  found->value = {body->data(), entry->value_bytes};
  found->version = entry->version;
  found->lifetime_ms = ttl.lifetime_ms;
  found->expires_ms = ttl.expires_ms;
  found->typed = entry->is_typed != 0;
  body->remove_prefix(entry->value_bytes);
  return true;
}

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_BUNDLE_ENTRY_H_
