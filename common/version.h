// The version of everything that one process of Whale writes and another one
// reads: messages, memory that peers write, records, pools, and the stored
// configuration.
//
// The cluster has one version, which only an operator raises
// (docs/internals/protocol.md, section 17). It decides in which format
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

// This release reads and writes these versions. CONTRIBUTING.md says when they
// are raised.
inline constexpr VersionRange kReleaseVersions = {.oldest = 11, .newest = 21};

// Adds values in pieces and typed values (proto/wire.h), batches
// (proto/batch.h), key tags (common/placement.h) and volatile delivery cells
// (proto/peer_messages.h).
inline constexpr uint32_t kVersion12 = 12;

// Adds peer leases, relayed records and the loss mark
// (docs/internals/formats.md).
inline constexpr uint32_t kVersion13 = 13;

// Adds confirmed reads, and the refill of a member that has a new pool.
inline constexpr uint32_t kVersion14 = 14;

// Adds epoch ids, and the mark of an unfinished copy
// (docs/internals/formats.md).
inline constexpr uint32_t kVersion15 = 15;

// Pools store the number of replicas, so that it can change.
inline constexpr uint32_t kVersion16 = 16;

// The version of release 0.17.0 (docs/releases.md).
inline constexpr uint32_t kVersion17 = 17;

// The version of release 0.18.0 (docs/releases.md).
inline constexpr uint32_t kVersion18 = 18;

// The version of release 0.19.0 (docs/releases.md).
inline constexpr uint32_t kVersion19 = 19;

// The version of release 0.20.0 (docs/releases.md).
inline constexpr uint32_t kVersion20 = 20;

// The version of release 0.21.0 (docs/releases.md).
inline constexpr uint32_t kVersion21 = 21;

// What earlier releases speak. Tests of upgrades limit a program to these.
inline constexpr VersionRange kOnlyVersion11 = {.oldest = 11, .newest = 11};
inline constexpr VersionRange kUpToVersion12 = {.oldest = 11, .newest = 12};
inline constexpr VersionRange kUpToVersion13 = {.oldest = 11, .newest = 13};
inline constexpr VersionRange kUpToVersion14 = {.oldest = 11, .newest = 14};
inline constexpr VersionRange kUpToVersion15 = {.oldest = 11, .newest = 15};
inline constexpr VersionRange kUpToVersion16 = {.oldest = 11, .newest = 16};
inline constexpr VersionRange kUpToVersion17 = {.oldest = 11, .newest = 17};
inline constexpr VersionRange kUpToVersion18 = {.oldest = 11, .newest = 18};
inline constexpr VersionRange kUpToVersion19 = {.oldest = 11, .newest = 19};
inline constexpr VersionRange kOnlyVersion20 = {.oldest = 20, .newest = 20};

// Versions that this process speaks: those of the release, except in tests.
VersionRange SpokenVersions();
// For tests. Call it before other threads start.
void SetSpokenVersions(VersionRange versions);

// "version 10", or "versions 10 to 11".
std::string VersionsText(VersionRange versions);

// Explains why `a` and `b` cannot talk to each other, and which of them to
// upgrade. REQUIRES: they have no version in common.
std::string WhyNoCommonVersion(std::string_view a, VersionRange versions_of_a,
                               std::string_view b, VersionRange versions_of_b);

// Explains why this process cannot read `what`, and what can. REQUIRES:
// SpokenVersions() lacks `version`.
std::string WhyUnreadable(std::string_view what, uint32_t version);

}  // namespace whale

#endif  // WHALE_COMMON_VERSION_H_
