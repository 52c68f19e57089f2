#include "volume/old_pages.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "volume/patience.h"

namespace whale::volume {
namespace {

// Only the newest generation can publish pages.
bool IsOld(uint64_t born, const Head& head, const OldPagesOptions& options) {
  if (head.contents && head.contents->born == born) return false;
  return born < head.generation || born == options.abandoned;
}

absl::Status DeleteKeys(Client* client, const std::vector<ListedKey>& keys) {
  absl::Status status;
  size_t waiting = keys.size();
  for (const ListedKey& listed : keys) {
    client->DeleteAsync(listed.key, {},
                        [&](const absl::StatusOr<WriteResult>& result) {
                          --waiting;
                          if (absl::IsNotFound(result.status())) return;
                          status.Update(result.status());
                        });
  }
  while (waiting > 0) client->Poll(Patience::kInterval);
  return status;
}

absl::Status DeleteOld(Session* session, const OldPagesOptions& options) {
  WHALE_ASSIGN_OR_RETURN(const Found found, session->LookUp());
  if (found.version == 0) return absl::OkStatus();
  const Layout& layout = session->access().layout();
  Client& client = session->store().client();
  ListOptions list{.prefix = layout.PagesPrefix(), .with_reserved = true};
  uint64_t done_bytes = 0;
  do {
    WHALE_ASSIGN_OR_RETURN(ListResult page, client.ListKeys(list));
    std::erase_if(page.keys, [&](const ListedKey& listed) {
      const std::optional<PageName> name = layout.ParsePageKey(listed.key);
      return !name || !IsOld(name->born, found.head, options);
    });
    WHALE_RETURN_IF_ERROR(DeleteKeys(&client, page.keys));
    if (options.freed_pages != nullptr)
      *options.freed_pages += page.keys.size();
    done_bytes += page.keys.size() * layout.page_bytes;
    if (options.progress) {
      WHALE_RETURN_IF_ERROR(options.progress(
          std::min(done_bytes, options.total_bytes), options.total_bytes));
    }
    list.cursor = page.cursor;
  } while (!list.cursor.empty());
  return absl::OkStatus();
}

}  // namespace

absl::Status DeleteOldPages(Session* session, const OldPagesOptions& options) {
  const absl::Status status = DeleteOld(session, options);
  if (status.ok()) return status;
  return absl::Status(
      status.code(),
      absl::StrCat("old pages of volume ", session->access().layout().name,
                   " still take space (", status.message(),
                   "); the next delete or import of this name frees them"));
}

}  // namespace whale::volume
