// Parts of messages by which a receiver recognizes a case.
//
// Released programs send them and look for them, so they never change. A new
// case gets a code instead.
#ifndef WHALE_COMMON_MATCHED_TEXTS_H_
#define WHALE_COMMON_MATCHED_TEXTS_H_

namespace whale {

// Begins SplitCopy.waits_for if the child's servers are full.
inline constexpr char kCopyNeedsSpace[] = "free space";

// In the refusal of a server that has no free connection.
inline constexpr char kConnectionsInUse[] = " are in use";

// In the error of a lock on a cluster that evicts keys.
inline constexpr char kAllowEviction[] = "allow eviction";

}  // namespace whale

#endif  // WHALE_COMMON_MATCHED_TEXTS_H_
