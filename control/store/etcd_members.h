// Finds out which members of etcd run. etcd lists them without their health,
// and their client ports are often on loopback. So each is asked for its
// version, at its peer port if need be.
#ifndef WHALE_CONTROL_STORE_ETCD_MEMBERS_H_
#define WHALE_CONTROL_STORE_ETCD_MEMBERS_H_

#include <string>
#include <vector>

#include "control/store/etcd_client.h"
#include "control/store/http_client.h"
#include "proto/control.pb.h"

namespace whale::control {

std::vector<proto::StoreMember> ProbeMembers(
    const etcdserverpb::MemberListResponse& list, const TlsFiles& tls,
    HttpClient* http);

// See StoredCoordinator.only_store_host.
std::string OnlyStoreHost(const EtcdAddress& address);

}  // namespace whale::control

#endif  // WHALE_CONTROL_STORE_ETCD_MEMBERS_H_
