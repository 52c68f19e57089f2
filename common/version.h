// The version of everything that one process of Whale writes and another one
// reads: messages, memory that peers write, records, pools, and the stored
// configuration.
//
// The cluster has one version, which an operator raises
// (docs/internals/reconfiguration.md, section 17). It decides in which format
// something is written; the program's release never does. So servers of two
// releases work together.
//
// Thread-safety: pure functions, except for SetSpokenVersions.
#ifndef WHALE_COMMON_VERSION_H_
#define WHALE_COMMON_VERSION_H_

#include <cstdint>
#include <string>
#include <string_view>

namespace whale {

struct VersionRange {
  uint32_t oldest = 0;
  uint32_t newest = 0;

  bool Has(uint32_t version) const {
    return oldest <= version && version <= newest;
  }
  bool operator==(const VersionRange&) const = default;
};

// A release speaks its own version and the one before. Release 0.N.0 is the
// first that speaks version N.
inline constexpr VersionRange kReleaseVersions = {.oldest = 21, .newest = 22};

// Stores and pools are read from this version on, although no program
// speaks it any more. A stopped cluster raises itself when it opens.
inline constexpr uint32_t kOldestStoredVersion = 11;

// The version of release 0.22.0 (docs/operations.md).
inline constexpr uint32_t kVersion22 = 22;

// Tests of upgrades limit a program to this, so that it acts as the last
// release.
inline constexpr VersionRange kOnlyLastVersion = {
    .oldest = kReleaseVersions.oldest, .newest = kReleaseVersions.oldest};

// Versions that this process speaks: those of the release, except in tests.
VersionRange SpokenVersions();
// For tests. Call it before other threads start.
void SetSpokenVersions(VersionRange versions);

// Whether this process reads a store or a pool of `version`.
bool IsReadableVersion(uint32_t version);

// "version 10", or "versions 10 to 11".
std::string VersionsText(VersionRange versions);

// "release 0.21.0": the first that speaks `version`.
std::string ReleaseText(uint32_t version);

// The name of the cluster as a side of WhyNoCommonVersion.
inline constexpr std::string_view kTheCluster = "the cluster";

// Explains why `a` and `b` cannot talk to each other, and which of them to
// upgrade. REQUIRES: they have no version in common.
std::string WhyNoCommonVersion(std::string_view a, VersionRange versions_of_a,
                               std::string_view b, VersionRange versions_of_b);

// Explains why this process cannot read `what`, and what can. REQUIRES:
// !IsReadableVersion(version).
std::string WhyUnreadable(std::string_view what, uint32_t version);

}  // namespace whale

#endif  // WHALE_COMMON_VERSION_H_
