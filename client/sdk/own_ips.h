// The IP addresses of this machine, by which a client finds servers beside it.
#ifndef WHALE_CLIENT_SDK_OWN_IPS_H_
#define WHALE_CLIENT_SDK_OWN_IPS_H_

#include <string>
#include <vector>

namespace whale::client {

// As the cluster's map writes them. Empty if the kernel does not tell.
std::vector<std::string> OwnIps();

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_OWN_IPS_H_
