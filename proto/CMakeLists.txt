# NAME.pb.* (messages only: servers, clients and the simulator use them as
# plain data) and NAME.grpc.pb.* (the services: control plane processes).
set(gen ${PROJECT_BINARY_DIR}/proto)
foreach(name control etcd setup)
  add_custom_command(
    OUTPUT ${gen}/${name}.pb.cc ${gen}/${name}.pb.h ${gen}/${name}.grpc.pb.cc ${gen}/${name}.grpc.pb.h
    COMMAND protobuf::protoc -I ${PROJECT_SOURCE_DIR} --cpp_out=${PROJECT_BINARY_DIR}
            --grpc_out=${PROJECT_BINARY_DIR} --plugin=protoc-gen-grpc=${GRPC_CPP_PLUGIN}
            ${PROJECT_SOURCE_DIR}/proto/${name}.proto
    DEPENDS ${name}.proto VERBATIM)
endforeach()
whale_library(whale_proto SOURCES ${gen}/control.pb.cc ${gen}/control.pb.h DEPS whale_common protobuf::libprotobuf)
# The services as one file, because most of the time goes into gRPC's headers.
file(CONFIGURE OUTPUT ${gen}/services.cc CONTENT "#include \"proto/control.grpc.pb.cc\"
#include \"proto/etcd.grpc.pb.cc\"
#include \"proto/setup.grpc.pb.cc\"
")
whale_library(whale_proto_grpc
  SOURCES ${gen}/services.cc ${gen}/control.grpc.pb.h
          ${gen}/setup.pb.cc ${gen}/setup.pb.h ${gen}/setup.grpc.pb.h
          ${gen}/etcd.pb.cc ${gen}/etcd.pb.h ${gen}/etcd.grpc.pb.h
  DEPS whale_proto PkgConfig::GRPCPP)

# The messages of gRPC's standard services. Only coordinators link them: a
# program with the SDK may have its own.
add_custom_command(
  OUTPUT ${gen}/health.pb.cc ${gen}/health.pb.h ${gen}/reflection.pb.cc ${gen}/reflection.pb.h
  COMMAND protobuf::protoc -I ${PROJECT_SOURCE_DIR} --cpp_out=${PROJECT_BINARY_DIR}
          ${PROJECT_SOURCE_DIR}/proto/health.proto ${PROJECT_SOURCE_DIR}/proto/reflection.proto
  DEPENDS health.proto reflection.proto VERBATIM)
whale_library(whale_proto_standard
  SOURCES ${gen}/health.pb.cc ${gen}/health.pb.h ${gen}/reflection.pb.cc ${gen}/reflection.pb.h
  DEPS whale_proto)

install(FILES control.proto DESTINATION share/whale/proto)
