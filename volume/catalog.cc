// The functions of whale::Volume that need no writer: Describe, List, Delete.
#include "volume/catalog.h"

#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/status_macros.h"
#include "volume/old_pages.h"
#include "volume/session.h"
#include "volume/unfinished.h"
#include "whale/volume.h"

namespace whale {
namespace {

// Also of volumes that were deleted.
absl::StatusOr<std::set<std::string>> ListVolumeNames(Client* client) {
  std::set<std::string> names;
  ListOptions list{.prefix = volume::FirstSlotsPrefix(), .with_reserved = true};
  do {
    WHALE_ASSIGN_OR_RETURN(const ListResult page, client->ListKeys(list));
    for (const ListedKey& listed : page.keys) {
      const std::string_view name = volume::NameInSlotKey(listed.key);
      if (volume::CheckName(name).ok()) names.emplace(name);
    }
    list.cursor = page.cursor;
  } while (!list.cursor.empty());
  return names;
}

}  // namespace

absl::StatusOr<VolumeInfo> Volume::Describe(const ClientOptions& client,
                                            std::string_view name) {
  WHALE_ASSIGN_OR_RETURN(const auto session,
                         volume::Session::Connect(client, name));
  WHALE_ASSIGN_OR_RETURN(const volume::Found found, session->LookUp());
  WHALE_RETURN_IF_ERROR(volume::CheckExists(session->access(), found));
  return volume::InfoOf(name, found.head);
}

absl::StatusOr<std::vector<volume::ListedName>> volume::ListNames(
    const ClientOptions& client, bool with_unfinished) {
  WHALE_ASSIGN_OR_RETURN(auto connected, Client::Connect(client));
  std::vector<ListedName> list;
  const auto store = std::make_shared<SdkStore>(std::move(connected));
  WHALE_ASSIGN_OR_RETURN(const auto names, ListVolumeNames(&store->client()));
  for (const std::string& name : names) {
    Session session(store, name, client.timeout);
    WHALE_ASSIGN_OR_RETURN(const Found found, session.LookUp());
    ListedName listed{.info = InfoOf(name, found.head),
                      .is_volume = found.head.contents || !found.loss.ok()};
    listed.info.is_lost = !found.loss.ok();
    if (with_unfinished) {
      WHALE_ASSIGN_OR_RETURN(listed.unfinished_bytes,
                             UnfinishedBytes(&session, found));
    }
    if (listed.is_volume || listed.unfinished_bytes > 0) list.push_back(listed);
  }
  return list;
}

absl::StatusOr<std::vector<VolumeInfo>> Volume::List(
    const ClientOptions& client) {
  WHALE_ASSIGN_OR_RETURN(const auto names,
                         volume::ListNames(client, /*with_unfinished=*/false));
  std::vector<VolumeInfo> volumes;
  volumes.reserve(names.size());
  for (const volume::ListedName& name : names) volumes.push_back(name.info);
  return volumes;
}

absl::Status Volume::Delete(const ClientOptions& client, std::string_view name,
                            const VolumeProgress& progress) {
  WHALE_ASSIGN_OR_RETURN(const auto session,
                         volume::Session::Connect(client, name));
  // A name without a volume may have the pages of an import that was killed.
  const auto admit = [&session](const volume::Found& found) {
    return found.is_new() ? volume::CheckExists(session->access(), found)
                          : absl::OkStatus();
  };
  WHALE_RETURN_IF_ERROR(session->TakeOver({.admit = admit, .discards = true}));
  const volume::Found& found = session->takeover().found();
  const uint64_t mark = volume::MarkUnfinished(session.get());
  uint64_t freed_pages = 0;
  WHALE_RETURN_IF_ERROR(volume::DeleteOldPages(
      session.get(), {.total_bytes = volume::InfoOf(name, found.head).bytes,
                      .progress = progress,
                      .freed_pages = &freed_pages}));
  volume::ClearUnfinished(session.get(), mark);
  return found.loss.ok() && freed_pages == 0
             ? volume::CheckExists(session->access(), found)
             : absl::OkStatus();
}

}  // namespace whale
