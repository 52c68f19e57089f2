// What Whale's own libraries need of a whale::Client beyond its public calls.
//
// Thread-safety: as whale::Client.
#ifndef WHALE_CLIENT_INTERNALS_H_
#define WHALE_CLIENT_INTERNALS_H_

#include "client/core.h"
#include "whale/client.h"

namespace whale {

class ClientInternals {
 public:
  static client::Core& CoreOf(Client& client);
  static bool UsesSockets(const Client& client);
};

}  // namespace whale

#endif  // WHALE_CLIENT_INTERNALS_H_
