// own_control CLUSTER: writes a key with the SDK, and then prints the number of
// shards, which it asks for with its own code from control.proto.
#include <grpcpp/grpcpp.h>

#include <iostream>

#include "proto/control.grpc.pb.h"
#include "whale/client.h"

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const auto client = whale::Client::Connect(
      {.coordinators = {argv[1]}, .timeout = absl::Seconds(100)});
  if (!client.ok() || !(*client)->Put("own", "value").ok()) return 1;

  const auto stub = whale::proto::Cluster::NewStub(
      grpc::CreateChannel(argv[1], grpc::InsecureChannelCredentials()));
  grpc::ClientContext context;
  whale::proto::ClusterMap map;
  if (!stub->GetMap(&context, {}, &map).ok()) return 1;
  std::cout << map.shards_size() << "\n";
  return 0;
}
