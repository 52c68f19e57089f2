// own_protos CLUSTER: a program with the SDK, etcd's names, and a file
// proto/control.proto of its own. It stores a message's text under "own".
#include "proto/control.pb.h"
#include "whale/client.h"

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  etcdserverpb::RangeRequest request;
  request.set_own_field("value");
  const auto client = whale::Client::Connect(
      {.coordinators = {argv[1]}, .timeout = absl::Seconds(100)});
  return client.ok() && (*client)->Put("own", request.DebugString()).ok() ? 0
                                                                          : 1;
}
