// What the commands on hashes and sets share.
//
// Thread-safety: as the call.
#ifndef WHALE_GATEWAY_COMMANDS_COLLECTIONS_H_
#define WHALE_GATEWAY_COMMANDS_COLLECTIONS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "gateway/call/call.h"
#include "gateway/draft/draft.h"
#include "gateway/session/session.h"
#include "gateway/store/collection.h"

namespace whale::gateway {

inline constexpr std::string_view kCollectionTooLong =
    "ERR a hash or set has at most 4 MiB, and this one would have more; "
    "nothing was written";

// An absent key is an empty collection. Returns null, with the error as the
// reply, if the key has something else. Valid until the entry changes.
const Collection* OpenCollection(const Entry& entry, CollectionType type,
                                 Reply* reply);
// As Entry::PutElements, with the error as the reply.
std::optional<size_t> PutElements(Call& call, Entry& entry, CollectionType type,
                                  std::vector<Collection::Element> elements);

template <CollectionType kType, void (*kAnswer)(Call&, const Collection&)>
void AnswerFromEntry(Call& call, const Entry& entry) {
  const Collection* collection = OpenCollection(entry, kType, &call.reply());
  if (collection != nullptr) kAnswer(call, *collection);
}
// For a command that only reads the collection that is argument 1.
template <CollectionType kType, void (*kAnswer)(Call&, const Collection&)>
void ReadCollection(Call& call) {
  call.Read(&AnswerFromEntry<kType, kAnswer>);
}
// The same if it needs only the elements that its further arguments name, or
// without any, their number.
template <CollectionType kType, void (*kAnswer)(Call&, const Collection&)>
void ReadElements(Call& call) {
  if (call.draft() != nullptr) return ReadCollection<kType, kAnswer>(call);
  call.session().database()->element_reads().Read(
      {&call, kType, &AnswerFromEntry<kType, kAnswer>, kAnswer});
}
// As OpenCollection, for a command that changes argument 1 on a draft.
Entry* UpdateCollection(Call& call, CollectionType type);

// HLEN and SCARD.
void ReplySize(Call& call, const Collection& collection);
// HEXISTS and SISMEMBER.
void ReplyWhetherFound(Call& call, const Collection& collection);
// HDEL and SREM.
void RemoveNamed(Call& call, CollectionType type);
// As a set of the protocol.
void ReplyMembers(const Collection& set, Reply* reply);

// HSCAN and SSCAN. The whole value is read anyway, so one reply has all, except
// in scripts (script_scans.h).
bool HasScanCursor(Call& call);
void ReplyScanned(Call& call, const Collection& collection);

// Returns `count` different elements at random, or all in their order.
std::vector<Collection::Element> SampleOf(const Collection& collection,
                                          uint64_t count, Prng& random);
// HRANDFIELD and SRANDMEMBER.
bool HasSampleArguments(Call& call, bool may_have_values);
void ReplySample(Call& call, const Collection& collection);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_COMMANDS_COLLECTIONS_H_
