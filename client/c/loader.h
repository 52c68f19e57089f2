// Loads the module of libwhale.so.0 (calls.h) beside whatever gRPC and protobuf
// the program has. Uses nothing that needs another library than libc.
#ifndef WHALE_CLIENT_C_LOADER_H_
#define WHALE_CLIENT_C_LOADER_H_

#include "client/c/calls.h"

namespace whale::c {

// Sets `calls`, or else `why`. Thread-safe, and may be repeated.
whale_status LoadModule(const Calls** calls, Message* why);

}  // namespace whale::c

#endif  // WHALE_CLIENT_C_LOADER_H_
