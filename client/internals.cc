#include "client/internals.h"

#include "client/sdk_impl.h"

namespace whale {

client::Core& ClientInternals::CoreOf(Client& client) {
  return client.impl_->core();
}

bool ClientInternals::UsesSockets(const Client& client) {
  return client.impl_->uses_sockets();
}

void ClientInternals::SkipNextLook(Client& client) {
  client.impl_->SkipNextLook();
}

}  // namespace whale
