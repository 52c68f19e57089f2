// The release of Whale that these headers belong to, for C and C++.
//
// The minor number is the newest cluster version that the release speaks. The
// build takes its version from here. whale_version() in whale/whale.h returns
// that of the C library at run time, which may be newer.
#ifndef WHALE_VERSION_H_
#define WHALE_VERSION_H_

#define WHALE_VERSION_MAJOR 0
#define WHALE_VERSION_MINOR 22
#define WHALE_VERSION_PATCH 0

// For #if: true in this release and all later ones.
#define WHALE_VERSION_AT_LEAST(major, minor, patch)             \
  (WHALE_VERSION_MAJOR * 1000000 + WHALE_VERSION_MINOR * 1000 + \
       WHALE_VERSION_PATCH >=                                   \
   1000000 * (major) + 1000 * (minor) + (patch))

#endif  // WHALE_VERSION_H_
