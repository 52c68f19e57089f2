// A block of 64 free ports that no other test takes, even while the cluster of
// its owner is down. tests/reserve_ports.py makes the same reservations for
// scripts.
//
// Failure: the test process ends if no block is free.
#ifndef WHALE_TESTS_PROCESS_RESERVED_PORTS_H_
#define WHALE_TESTS_PROCESS_RESERVED_PORTS_H_

#include "common/file_descriptor.h"

namespace whale::process_test {

struct ReservedPorts {
  int first = 0;
  FileDescriptor lock;  // an abstract socket; the reservation ends with it
};

ReservedPorts ReservePorts();

}  // namespace whale::process_test

#endif  // WHALE_TESTS_PROCESS_RESERVED_PORTS_H_
