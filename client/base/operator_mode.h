// Whether this process is an operator's command, such as `whale backup`.
// Servers admit its clients when applications have taken all other connections.
//
// Thread-safety: set it before the process has clients or threads.
#ifndef WHALE_CLIENT_BASE_OPERATOR_MODE_H_
#define WHALE_CLIENT_BASE_OPERATOR_MODE_H_

namespace whale::client {

inline bool is_operator_process = false;

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_OPERATOR_MODE_H_
