#include "common/version.h"

#include "absl/strings/str_cat.h"

namespace whale {
namespace {

// The first release wrote these. They open by migration.
constexpr uint32_t kFirstPoolFormat = 3;
constexpr uint32_t kFirstStoreFormat = 4;

VersionRange spoken_versions = kReleaseVersions;

VersionRange ReadableVersions() {
  return {.oldest = kOldestStoredVersion, .newest = spoken_versions.newest};
}

absl::string_view Text(std::string_view text) {
  return {text.data(), text.size()};
}

}  // namespace

VersionRange SpokenVersions() { return spoken_versions; }
void SetSpokenVersions(VersionRange versions) { spoken_versions = versions; }

bool IsReadableVersion(uint32_t version) {
  return ReadableVersions().Has(version);
}

std::string VersionsText(VersionRange versions) {
  if (versions.oldest == versions.newest) {
    return absl::StrCat("version ", versions.newest);
  }
  return absl::StrCat("versions ", versions.oldest, " to ", versions.newest);
}

std::string ReleaseText(uint32_t version) {
  return absl::StrCat("release 0.", version, ".0");
}

std::string WhyNoCommonVersion(std::string_view a, VersionRange versions_of_a,
                               std::string_view b, VersionRange versions_of_b) {
  const bool a_is_older = versions_of_a.newest < versions_of_b.oldest;
  const std::string_view older = a_is_older ? a : b;
  const uint32_t needed =
      a_is_older ? versions_of_b.oldest : versions_of_a.oldest;
  // A cluster keeps its version when its programs are upgraded.
  const std::string fix =
      older == kTheCluster
          ? absl::StrCat(ReleaseText(needed),
                         " if it runs an older one, and run `whale admin "
                         "raise-version`")
          : absl::StrCat("a release that speaks version ", needed);
  return absl::StrCat(Text(a), " speaks ", VersionsText(versions_of_a), ", ",
                      Text(b), " ", VersionsText(versions_of_b), ": upgrade ",
                      Text(older), " to ", fix);
}

std::string WhyUnreadable(std::string_view what, uint32_t version) {
  if (version == kFirstPoolFormat || version == kFirstStoreFormat) {
    return absl::StrCat(
        Text(what), " has version ", version,
        ", which must be migrated: stop all servers, save the keys with `whale "
        "dump --pool DIR1/pool,DIR2/pool,... keys.jsonl` (the pools of all "
        "servers), start a cluster with a new store and new directories, and "
        "run `whale load keys.jsonl`");
  }
  return absl::StrCat(Text(what), " has version ", version,
                      ", this program reads ", VersionsText(ReadableVersions()),
                      ": use ",
                      version > spoken_versions.newest ? "a newer" : "an older",
                      " release of whale, which reads version ", version);
}

}  // namespace whale
