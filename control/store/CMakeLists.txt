# Where the coordinator's state is stored: a directory, etcd or Kubernetes.
find_package(nlohmann_json REQUIRED)
pkg_check_modules(CURL REQUIRED IMPORTED_TARGET GLOBAL libcurl>=7.85)
whale_library(whale_control_store
  SOURCES etcd_client.cc etcd_members.cc etcd_store.cc file_store.cc http_client.cc open_store.cc
          kubernetes/api.cc kubernetes/heartbeats.cc kubernetes/secret_store.cc
  DEPS whale_control_rpc whale_control_core whale_proto_etcd PkgConfig::CURL nlohmann_json::nlohmann_json)

whale_test(file_store_test SOURCES file_store_test.cc DEPS whale_control_store)
whale_test(store_conformance_test SOURCES conformance_test.cc DEPS whale_control_store)
whale_test(etcd_client_test SOURCES etcd_client_test.cc
  DEPS whale_control_store LABEL process)
