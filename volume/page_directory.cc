#include "volume/page_directory.h"

#include <optional>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "common/status_macros.h"
#include "volume/core/layout.h"
#include "volume/core/page.h"

namespace whale::volume {
namespace {

absl::Status VisitKeys(Client* client, const std::string& prefix,
                       absl::FunctionRef<void(const ListedKey&)> visit) {
  ListOptions list{.prefix = prefix, .with_reserved = true};
  do {
    WHALE_ASSIGN_OR_RETURN(const ListResult page, client->ListKeys(list));
    for (const ListedKey& listed : page.keys) visit(listed);
    list.cursor = page.cursor;
  } while (!list.cursor.empty());
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<PageDirectory> PageDirectory::Read(
    const ClientOptions& options) {
  WHALE_ASSIGN_OR_RETURN(const auto client, Client::Connect(options));
  PageDirectory directory;
  // In this order: a page that comes later is of a record after its head.
  WHALE_RETURN_IF_ERROR(directory.ReadHeads(client.get()));
  if (directory.volumes_.empty()) return directory;
  WHALE_RETURN_IF_ERROR(directory.ReadPages(client.get()));
  return directory;
}

absl::Status PageDirectory::ReadHeads(Client* client) {
  const std::string prefix = Layout().HeadKey();
  return VisitKeys(client, prefix, [&](const ListedKey& listed) {
    volumes_[listed.key.substr(prefix.size())].head_version = listed.version;
  });
}

absl::Status PageDirectory::ReadPages(Client* client) {
  std::string prefix = Layout().PagesPrefix();
  prefix.pop_back();  // the slash after the name
  return VisitKeys(client, prefix, [&](const ListedKey& listed) {
    const auto rest = std::string_view(listed.key).substr(prefix.size());
    const auto volume = volumes_.find(rest.substr(0, rest.find('/')));
    if (volume == volumes_.end()) return;
    const std::optional<PageName> page =
        Layout{.name = volume->first}.ParsePageKey(listed.key);
    if (page && listed.value_bytes != kPageHeaderBytes) {
      volume->second.pages.push_back(*page);
    }
  });
}

}  // namespace whale::volume
