#include "volume/old_pages.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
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

// By the name of the volume and the generation that has written them.
using PageCounts = std::map<std::pair<std::string, uint64_t>, uint64_t>;

absl::StatusOr<PageCounts> CountPages(Client* client) {
  ListOptions list{.prefix = Layout().PagesPrefix(), .with_reserved = true};
  list.prefix.pop_back();  // the slash after the name
  PageCounts counts;
  do {
    WHALE_ASSIGN_OR_RETURN(const ListResult page, client->ListKeys(list));
    for (const ListedKey& listed : page.keys) {
      const size_t begin = list.prefix.size();
      const Layout layout{.name = listed.key.substr(
                              begin, listed.key.find('/', begin) - begin)};
      if (const auto name = layout.ParsePageKey(listed.key)) {
        ++counts[{layout.name, name->born}];
      }
    }
    list.cursor = page.cursor;
  } while (!list.cursor.empty());
  return counts;
}

}  // namespace

absl::StatusOr<std::map<std::string, uint64_t>> FindUnfinishedImports(
    const ClientOptions& options) {
  WHALE_ASSIGN_OR_RETURN(auto client, Client::Connect(options));
  const auto store = std::make_shared<SdkStore>(std::move(client));
  WHALE_ASSIGN_OR_RETURN(const PageCounts counts, CountPages(&store->client()));
  std::map<std::string, uint64_t> bytes;
  for (const auto& [writer, pages] : counts) {
    const auto& [name, born] = writer;
    if (!CheckName(name).ok()) continue;
    WHALE_ASSIGN_OR_RETURN(const Found found,
                           Session(store, name, options.timeout).LookUp());
    // Without its head, nothing tells which pages a volume had.
    if (found.version == 0 ||
        (found.head.contents ? found.head.contents->born == born
                             : !found.loss.ok())) {
      continue;
    }
    bytes[name] += pages * Volume::kPageBytes;
  }
  return bytes;
}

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
