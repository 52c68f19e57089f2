#include "client/internals.h"

#include "client/sdk_impl.h"

namespace whale {

client::Core& ClientInternals::CoreOf(Client& client) {
  return client.impl_->core();
}

void ClientInternals::GetInto(Client& client, std::string_view key,
                              client::ReadSink* sink, uint32_t index) {
  client.impl_->GetInto(key, sink, index);
}

bool ClientInternals::UsesSockets(const Client& client) {
  return client.impl_->uses_sockets();
}

void ClientInternals::SkipNextLook(Client& client) {
  client.impl_->SkipNextLook();
}

}  // namespace whale
