// The C++ SDK, for a program that also uses the C library. c_client_test.sh
// loads it with LD_PRELOAD.
#include "whale/client.h"

auto ConnectOfSdk() { return &whale::Client::Connect; }
