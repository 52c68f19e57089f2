#include "tests/process/reserved_ports.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cstddef>
#include <string>

#include "absl/strings/str_cat.h"
#include "common/check.h"

namespace whale::process_test {
namespace {

// The kernel gives higher ports to outgoing connections.
constexpr int kFirstPort = 20'000;
constexpr int kEndPort = 32'000;
constexpr int kPortsPerBlock = 64;

bool PortIsFree(int port) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const int on = 1;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const bool free =
      bind(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0;
  close(fd);
  return free;
}

// Returns an invalid descriptor if another test holds the block.
FileDescriptor LockBlock(int first) {
  FileDescriptor lock(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const std::string name = absl::StrCat("whale-test-ports-", first);
  sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = {}};
  name.copy(address.sun_path + 1, name.size());
  const auto length =
      static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
  if (bind(lock.get(), reinterpret_cast<sockaddr*>(&address), length) != 0) {
    lock.Reset();
  }
  return lock;
}

}  // namespace

ReservedPorts ReservePorts() {
  for (int first = kFirstPort; first < kEndPort; first += kPortsPerBlock) {
    ReservedPorts ports{.first = first, .lock = LockBlock(first)};
    bool free = ports.lock.valid();
    for (int i = 0; i < kPortsPerBlock && free; ++i) {
      free = PortIsFree(first + i);
    }
    if (free) return ports;
  }
  WHALE_CHECK_MSG(false, "no free ports for a test cluster");
}

}  // namespace whale::process_test
