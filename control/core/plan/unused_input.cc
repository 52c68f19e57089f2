#include "control/core/plan/unused_input.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/control.pb.h"

namespace whale::control {
namespace {

void AddUnknownFields(const google::protobuf::Message& message,
                      std::vector<std::string>* unused) {
  const auto& unknown = message.GetReflection()->GetUnknownFields(message);
  if (unknown.empty()) return;
  unused->push_back(absl::StrCat(
      "field ", unknown.field(0).number(), " of ", message.GetTypeName(),
      " has no effect: this coordinator's release does not know it"));
}

void AddUnused(const proto::SetPolicyRequest& request,
               std::vector<std::string>* unused) {
  AddUnknownFields(request.policy(), unused);
  if (request.fields().empty()) return;
  // This is what `whale admin set-policy --reads leased` of 0.21.0 sends.
  if (!request.policy().confirms_reads() &&
      std::ranges::contains(request.fields(), "confirms_reads") &&
      !std::ranges::contains(request.fields(), "leases_reads")) {
    unused->emplace_back(
        "this request does not choose `--reads leased`, so servers in VMs may "
        "still confirm each read; for that choice, use the tool of the "
        "coordinator's release, or set policy.leases_reads");
  }
  std::vector<const google::protobuf::FieldDescriptor*> set;
  proto::Policy::GetReflection()->ListFields(request.policy(), &set);
  for (const auto* field : set) {
    if (std::ranges::count(request.fields(), field->name()) != 0) continue;
    unused->push_back(absl::StrCat(
        "policy.", field->name(), " has no effect: `fields` does not name it"));
  }
}

void AddUnused(const proto::DeclareLostRequest& request,
               std::vector<std::string>* unused) {
  if (request.whole_shard() && !request.lsns().empty()) {
    unused->emplace_back("`lsns` has no effect with `whole_shard`");
  }
  if (!request.whole_shard() && request.discard_remains()) {
    unused->emplace_back(
        "`discard_remains` has no effect without `whole_shard`");
  }
}

void AddUnused(const proto::SplitRequest& request,
               std::vector<std::string>* unused) {
  if (request.cancel() && request.end_old_clients()) {
    unused->emplace_back("`end_old_clients` has no effect with `cancel`");
  }
  if (request.cancel() && request.end_atomicity()) {
    unused->emplace_back("`end_atomicity` has no effect with `cancel`");
  }
}

template <typename Request>
void AddIfIs(const google::protobuf::Message& request,
             std::vector<std::string>* unused) {
  if (const auto* typed = dynamic_cast<const Request*>(&request)) {
    AddUnused(*typed, unused);
  }
}

}  // namespace

std::vector<std::string> UnusedInputOf(
    const google::protobuf::Message& request) {
  std::vector<std::string> unused;
  AddUnknownFields(request, &unused);
  AddIfIs<proto::SetPolicyRequest>(request, &unused);
  AddIfIs<proto::DeclareLostRequest>(request, &unused);
  AddIfIs<proto::SplitRequest>(request, &unused);
  return unused;
}

}  // namespace whale::control
