#include "control/store/kubernetes/api.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/address.h"
#include "common/input_file.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "control/rpc/tls_files.h"

namespace whale::control {
namespace {

constexpr int kTooManyRequests = 429;

absl::StatusOr<std::string> ReadAccountFile(const std::string& path) {
  const absl::Status found = CheckSecretPath("--service-account", path);
  const absl::StatusOr<std::string> text =
      found.ok() ? ReadNonEmpty(path) : absl::StatusOr<std::string>(found);
  if (text.ok()) return std::string(absl::StripAsciiWhitespace(*text));
  return absl::InvalidArgumentError(absl::StrCat(
      text.status().message(),
      "; mount the pod's service account (automountServiceAccountToken), or "
      "give --service-account DIR"));
}

absl::Status ErrorOfApi(int code, const KubernetesApi::Object& reply) {
  const std::string text = absl::StrCat(
      "the Kubernetes API server replies ", code, ": ",
      PrintableLine(Abridged(KubernetesApi::TextAt(reply, "/message"), 400)));
  // A proxy's 404 says nothing about the object.
  const std::string reason = KubernetesApi::TextAt(reply, "/reason");
  if (reason == "NotFound") return absl::NotFoundError(text);
  if (code == 409) return absl::AbortedError(text);
  if (code == 401) {
    return absl::PermissionDeniedError(
        text +
        "; the token of the service account is not valid: replace the pod");
  }
  if (code == 403) {
    return absl::PermissionDeniedError(
        text +
        "; the service account needs get, create, patch and update on this "
        "Secret, and list, create, patch and delete on Leases (chart: "
        "rbac.create=true)");
  }
  if (code == 413 || absl::StrContains(text, "Too long")) {
    return absl::ResourceExhaustedError(
        text + "; a Secret holds 1 MiB: use fewer shards, or --store etcd:...");
  }
  return absl::UnavailableError(text);
}

}  // namespace

absl::StatusOr<std::unique_ptr<KubernetesApi>> KubernetesApi::Open(
    const std::string& account, absl::Duration timeout) {
  const char* host = std::getenv("KUBERNETES_SERVICE_HOST");
  const char* port = std::getenv("KUBERNETES_SERVICE_PORT");
  if (host == nullptr || port == nullptr) {
    return absl::InvalidArgumentError(
        "--store kubernetes:NAME is for a coordinator in a pod; elsewhere set "
        "KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT, and give "
        "--service-account DIR");
  }
  WHALE_ASSIGN_OR_RETURN(HostPort address,
                         ParseHostPort(absl::StrCat("kubernetes:", port)));
  WHALE_ASSIGN_OR_RETURN(address.host, ParseHost(host));
  std::unique_ptr<KubernetesApi> api(new KubernetesApi);
  api->server_ = "https://" + address.Text();
  api->account_ = account;
  api->timeout_ = timeout;
  WHALE_ASSIGN_OR_RETURN(api->namespace_,
                         ReadAccountFile(account + "/namespace"));
  WHALE_RETURN_IF_ERROR(ReadAccountFile(account + "/token").status());
  WHALE_RETURN_IF_ERROR(ReadAccountFile(account + "/ca.crt").status());
  return api;
}

std::string KubernetesApi::TextAt(const Object& object,
                                  const std::string& pointer) {
  const Object::json_pointer at(pointer);
  return object.contains(at) && object[at].is_string()
             ? object[at].get<std::string>()
             : "";
}

std::string KubernetesApi::BytesAt(const Object& object,
                                   const std::string& pointer) {
  std::string bytes;
  return absl::Base64Unescape(TextAt(object, pointer), &bytes) ? bytes : "";
}

absl::StatusOr<HttpAnswer> KubernetesApi::Send(HttpRequest request) {
  const absl::Time deadline = absl::Now() + timeout_;
  while (true) {
    std::unique_lock lock(mutex_);
    const absl::Time begin = std::max(not_before_, absl::Now());
    lock.unlock();
    if (begin >= deadline) {
      return absl::UnavailableError(
          "it is overloaded, and asks callers to wait");
    }
    absl::SleepFor(begin - absl::Now());
    request.timeout = deadline - begin;
    WHALE_ASSIGN_OR_RETURN(HttpAnswer answer, http_.Call(request));
    if (answer.status != kTooManyRequests) return answer;
    lock.lock();
    not_before_ = absl::Now() + std::clamp(answer.retry_after, absl::Seconds(1),
                                           absl::Minutes(1));
  }
}

absl::StatusOr<KubernetesApi::Object> KubernetesApi::Call(
    const std::string& method, const Kind& kind, const std::string& rest,
    std::string body) {
  // The kubelet replaces it before it expires.
  WHALE_ASSIGN_OR_RETURN(const std::string token,
                         ReadAccountFile(account_ + "/token"));
  const char* root = absl::StrContains(kind.version, '/') ? "/apis/" : "/api/";
  const char* type = method == "PATCH" ? "apply-patch+yaml" : "json";
  const absl::StatusOr<HttpAnswer> answer =
      Send({.method = method,
            .url = absl::StrCat(server_, root, kind.version, "/namespaces/",
                                namespace_, "/", kind.plural, rest),
            .headers = {"Authorization: Bearer " + token,
                        absl::StrCat("Content-Type: application/", type)},
            .body = std::move(body),
            .tls = {.ca = account_ + "/ca.crt"}});
  if (!answer.ok()) {
    return absl::UnavailableError(
        absl::StrCat("the Kubernetes API server at ", server_,
                     " is unavailable: ", answer.status().message()));
  }
  Object reply =
      Object::parse(answer->body, nullptr, /*allow_exceptions=*/false);
  if (answer->status / 100 == 2 && reply.contains("metadata")) return reply;
  return ErrorOfApi(answer->status, reply);
}

absl::StatusOr<KubernetesApi::Object> KubernetesApi::Get(
    const Kind& kind, const std::string& name) {
  return Call("GET", kind, "/" + name);
}

absl::StatusOr<KubernetesApi::Object> KubernetesApi::List(
    const Kind& kind, const std::string& label, const std::string& value) {
  WHALE_ASSIGN_OR_RETURN(
      Object list,
      Call("GET", kind, absl::StrCat("?labelSelector=", label, "%3D", value)));
  return std::move(list["items"]);
}

absl::StatusOr<KubernetesApi::Object> KubernetesApi::Replace(
    const Kind& kind, const Object& object) {
  return Call("PUT", kind, "/" + TextAt(object, "/metadata/name"),
              object.dump());
}

absl::StatusOr<KubernetesApi::Object> KubernetesApi::Apply(
    const Kind& kind, const std::string& name, Object fields) {
  fields["apiVersion"] = kind.version;
  fields["kind"] = kind.name;
  fields["metadata"]["name"] = name;
  return Call("PATCH", kind,
              absl::StrCat("/", name, "?fieldManager=whale&force=true"),
              fields.dump());
}

absl::Status KubernetesApi::Delete(const Kind& kind, const std::string& name) {
  return Call("DELETE", kind, "/" + name).status();
}

}  // namespace whale::control
