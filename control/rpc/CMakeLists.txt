# gRPC as all processes use it: channels and who may call, and the clients of
# coordinators and servers.
find_package(OpenSSL REQUIRED COMPONENTS Crypto)
whale_library(whale_control_rpc
  SOURCES async_cluster_client.cc cluster_client.cc control_link.cc credentials.cc
          local_user.cc security.cc setup_exchange.cc
  DEPS whale_fabric_verbs whale_proto_grpc whale_common OpenSSL::Crypto Threads::Threads)

whale_test(control_rpc_tests SOURCES credentials_test.cc local_user_test.cc security_test.cc
  DEPS whale_control_rpc)
whale_test(setup_exchange_test SOURCES setup_exchange_test.cc
  DEPS whale_control_rpc LABEL process)
