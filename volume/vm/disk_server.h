// Serves the guest's disk to QEMU by NBD, with reads, writes, trim and zero.
//
// nbdkit cannot do this: it would be a second process, and the disk must be in
// the transactions of this one.
//
// Thread-safety: it has a thread of its own. Ownership: the disk outlives it.
#ifndef WHALE_VOLUME_VM_DISK_SERVER_H_
#define WHALE_VOLUME_VM_DISK_SERVER_H_

#include <cstdint>
#include <string>
#include <thread>

#include "volume/vm/channel.h"
#include "volume/vm/disk.h"

namespace whale::vm {

class DiskServer {
 public:
  DiskServer(Disk* disk, Channel channel);
  ~DiskServer();

 private:
  void Serve();
  // Returns false when the connection is to end.
  bool ServeRequest();
  // Returns NBD's error number.
  uint32_t Execute(uint16_t type, uint64_t offset, uint32_t length);

  Disk* const disk_;
  const Channel channel_;
  std::string data_;
  std::thread thread_;
};

}  // namespace whale::vm

#endif  // WHALE_VOLUME_VM_DISK_SERVER_H_
