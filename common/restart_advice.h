// The condition of all advice to restart a running server.
//
// A restart stops each shard that cannot spare the server. Only the status
// knows that (control/core/status/stoppable_servers.h), so messages refer to
// it.
#ifndef WHALE_COMMON_RESTART_ADVICE_H_
#define WHALE_COMMON_RESTART_ADVICE_H_

// The end of a message. A macro, so that it can be part of a longer constant.
#define WHALE_RESTART_CONDITION \
  ". Restart a server only if `whale status` says that it may be stopped"

#endif  // WHALE_COMMON_RESTART_ADVICE_H_
