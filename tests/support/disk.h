// The memory that an imitated disk shares with disks.py.
#ifndef WHALE_TESTS_SUPPORT_DISK_H_
#define WHALE_TESTS_SUPPORT_DISK_H_

#include <stdint.h>

// As `State` of disks.py, which explains the fields.
struct Disk {
  volatile int64_t sync_us;
  volatile int64_t bytes_per_second;
  volatile int64_t stalled_until_us;
  volatile int64_t error;
  volatile int64_t syncs_device;
  volatile int64_t ignores_syncs;
  volatile int64_t syncs;
  volatile int64_t undo_bytes;
};

#endif  // WHALE_TESTS_SUPPORT_DISK_H_
