// Evidence of paths to clients that lose large packets and carry small ones.
//
// Servers probe each other, but a client may come over another route.
//
// Thread-safety: as Fabric.
#ifndef WHALE_FABRIC_CLIENT_PATHS_H_
#define WHALE_FABRIC_CLIENT_PATHS_H_

#include <string>

namespace whale::fabric {

// A Fabric that has packets: `tcp` and `verbs`.
class ClientPaths {
 public:
  virtual ~ClientPaths() = default;
  // Returns the host of a client against whose path there is new evidence, or
  // an empty text. Call it about once a second. Makes a bounded number of
  // system calls.
  virtual std::string FindBadClientPath() = 0;
};

}  // namespace whale::fabric

#endif  // WHALE_FABRIC_CLIENT_PATHS_H_
