// How the clients of the `whale` program differ from those of applications.
//
// Thread-safety: set these before the process has clients or threads.
#ifndef WHALE_CLIENT_BASE_OPERATOR_MODE_H_
#define WHALE_CLIENT_BASE_OPERATOR_MODE_H_

namespace whale::client {

// Whether this process is an operator's command, such as `whale backup`.
// Servers admit its clients when applications have taken all other connections.
inline bool is_operator_process = false;

// Whether errors of Connect keep the mark of control/rpc/unanswered.h, from
// which the commands derive their advice. An application would only see it as
// noise at the end of a printed status.
inline bool marks_unanswered = false;

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_OPERATOR_MODE_H_
