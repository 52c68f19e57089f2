// Preloaded into Valkey, it sets TCP_NODELAY on outgoing connections.
//
// A replica of Valkey 9.1 leaves Nagle's algorithm on towards its primary, and
// has no setting for that. Its acknowledgement for a WAIT is then held back
// until the next write arrives, or the primary's delayed ACK after 40 ms.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

extern "C" int connect(int socket, const sockaddr* address, socklen_t length) {
  const int on = 1;
  // It fails harmlessly on other kinds of sockets.
  setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  return static_cast<int>(syscall(SYS_connect, socket, address, length));
}
