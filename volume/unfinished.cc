#include "volume/unfinished.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/reserved_keys.h"
#include "common/status_macros.h"

namespace whale::volume {
namespace {

constexpr char kUnfinishedTag = 'u';

std::string MarkKeyOf(Session* session) {
  return std::string(kReservedPrefix) + kVolumeKeyTag + kUnfinishedTag +
         session->access().layout().name;
}

// The servers count, so no key travels.
absl::StatusOr<uint64_t> CountKeysWith(Client* client, std::string prefix) {
  ListOptions list{.prefix = std::move(prefix),
                   .mode = ListMode::kCount,
                   .with_reserved = true};
  uint64_t keys = 0;
  do {
    WHALE_ASSIGN_OR_RETURN(const ListResult page, client->ListKeys(list));
    keys += page.count.value_or(KeyCount()).keys;
    list.cursor = page.cursor;
  } while (!list.cursor.empty());
  return keys;
}

}  // namespace

uint64_t MarkUnfinished(Session* session) {
  Client& client = session->store().client();
  const std::string key = MarkKeyOf(session);
  if (const auto put = client.Put(key, ""); put.ok()) return put->version;
  // A killed import may have filled the pool, and its mark is then still there.
  const auto earlier = client.Head(key);
  return earlier.ok() ? earlier->version : 0;
}

void ClearUnfinished(Session* session, uint64_t version) {
  if (version == 0) return;
  session->store().client().DeleteIf(MarkKeyOf(session), version).IgnoreError();
}

absl::StatusOr<uint64_t> UnfinishedBytes(Session* session, const Found& found) {
  // Without its head, nothing tells which pages a volume had.
  if (!found.head.contents && !found.loss.ok()) return 0;
  Client& client = session->store().client();
  const absl::Status mark = client.Head(MarkKeyOf(session)).status();
  if (absl::IsNotFound(mark)) return 0;
  if (!mark.ok() && !absl::IsDataLoss(mark)) return mark;
  const Layout& layout = session->access().layout();
  std::string prefix = layout.PagesPrefix();
  WHALE_ASSIGN_OR_RETURN(uint64_t pages, CountKeysWith(&client, prefix));
  if (found.head.contents) {
    const uint64_t born = found.head.contents->born;
    prefix = layout.PageKey(born, 0).substr(0, prefix.size() + sizeof(born));
    WHALE_ASSIGN_OR_RETURN(const uint64_t own, CountKeysWith(&client, prefix));
    pages -= std::min(own, pages);
  }
  return pages * layout.page_bytes;
}

}  // namespace whale::volume
