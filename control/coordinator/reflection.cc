#include "control/coordinator/reflection.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>

#include <algorithm>
#include <array>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/strip.h"
#include "proto/control.pb.h"
#include "proto/directives.pb.h"
#include "proto/health.pb.h"

namespace whale::control {
namespace {

using google::protobuf::DescriptorPool;
using google::protobuf::FileDescriptor;
using grpc::reflection::v1alpha::ServerReflectionRequest;
using grpc::reflection::v1alpha::ServerReflectionResponse;

// None of them imports another file.
std::array<const FileDescriptor*, 3> PublicFiles() {
  return {proto::AdminReply::descriptor()->file(),
          grpc::health::v1::HealthCheckRequest::descriptor()->file(),
          ServerReflectionRequest::descriptor()->file()};
}

bool IsPublicFile(const FileDescriptor* file) {
  return std::ranges::count(PublicFiles(), file) != 0;
}

// Callers know a file by its path in the source, without the prefix that
// proto/CMakeLists.txt gives it.
std::string PublicName(const FileDescriptor* file) {
  return std::string(absl::StripPrefix(file->name(), "whale/"));
}

const FileDescriptor* FindByPublicName(const std::string& name) {
  for (const FileDescriptor* file : PublicFiles()) {
    if (PublicName(file) == name) return file;
  }
  return nullptr;
}

void SetNotFound(ServerReflectionResponse* response) {
  auto* error = response->mutable_error_response();
  error->set_error_code(static_cast<int>(absl::StatusCode::kNotFound));
  error->set_error_message("the public API has nothing of that name");
}

void SetFile(const FileDescriptor* file, ServerReflectionResponse* response) {
  if (!IsPublicFile(file)) return SetNotFound(response);
  google::protobuf::FileDescriptorProto description;
  file->CopyTo(&description);
  file->CopyJsonNameTo(&description);
  description.set_name(PublicName(file));
  response->mutable_file_descriptor_response()->add_file_descriptor_proto(
      description.SerializeAsString());
}

void ListServices(ServerReflectionResponse* response) {
  for (const FileDescriptor* file : PublicFiles()) {
    for (int i = 0; i < file->service_count(); ++i) {
      response->mutable_list_services_response()->add_service()->set_name(
          file->service(i)->full_name());
    }
  }
}

}  // namespace

bool IsServedService(const std::string& name) {
  const auto* service =
      DescriptorPool::generated_pool()->FindServiceByName(name);
  return service != nullptr &&
         (IsPublicFile(service->file()) ||
          service->file() == proto::Directive::descriptor()->file());
}

ServerReflectionResponse Reflect(const ServerReflectionRequest& request) {
  const DescriptorPool& pool = *DescriptorPool::generated_pool();
  ServerReflectionResponse response;
  response.set_valid_host(request.host());
  *response.mutable_original_request() = request;
  if (request.has_list_services()) {
    ListServices(&response);
  } else if (request.has_file_by_filename()) {
    SetFile(FindByPublicName(request.file_by_filename()), &response);
  } else if (request.has_file_containing_symbol()) {
    SetFile(pool.FindFileContainingSymbol(request.file_containing_symbol()),
            &response);
  } else if (const auto* type = pool.FindMessageTypeByName(
                 request.all_extension_numbers_of_type());
             type != nullptr && IsPublicFile(type->file())) {
    // No message has extensions.
    response.mutable_all_extension_numbers_response()->set_base_type_name(
        type->full_name());
  } else {
    SetNotFound(&response);
  }
  return response;
}

}  // namespace whale::control
