#include "client/internals.h"

#include "client/sdk_impl.h"

namespace whale {

client::Core& ClientInternals::CoreOf(Client& client) {
  return client.impl_->core();
}

}  // namespace whale
