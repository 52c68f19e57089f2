// Calls to the API server of the Kubernetes cluster that runs this pod
// (https://kubernetes.io/docs/reference/using-api/api-concepts/).
//
// Thread-safety: all functions from any thread. Errors of calls: kNotFound;
// kAborted: the object has changed; kPermissionDenied; kResourceExhausted: the
// object is too large; kUnavailable: all else, and a write may have happened.
#ifndef WHALE_CONTROL_STORE_KUBERNETES_API_H_
#define WHALE_CONTROL_STORE_KUBERNETES_API_H_

#include <memory>
#include <mutex>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "control/store/http_client.h"

namespace whale::control {

class KubernetesApi {
 public:
  using Object = nlohmann::json;
  struct Kind {
    const char* version;
    const char* name;
    const char* plural;
  };
  static constexpr Kind kSecret = {"v1", "Secret", "secrets"};
  static constexpr Kind kLease = {"coordination.k8s.io/v1", "Lease", "leases"};

  // `account`: a directory with the files token, ca.crt and namespace. Errors:
  // kInvalidArgument.
  static absl::StatusOr<std::unique_ptr<KubernetesApi>> Open(
      const std::string& account, absl::Duration timeout);

  // Reads are consistent. All return the object as it is stored.
  absl::StatusOr<Object> Get(const Kind& kind, const std::string& name);
  // Returns an array.
  absl::StatusOr<Object> List(const Kind& kind, const std::string& label,
                              const std::string& value);
  // Only if the UID and resourceVersion in `object` are still current.
  absl::StatusOr<Object> Replace(const Kind& kind, const Object& object);
  // Sets `fields`, and creates the object if it is missing. Unlike a POST, it
  // can be permitted for a single name.
  absl::StatusOr<Object> Apply(const Kind& kind, const std::string& name,
                               Object fields);
  absl::Status Delete(const Kind& kind, const std::string& name);

  const std::string& own_namespace() const { return namespace_; }

  // The string at a JSON pointer; empty if there is none.
  static std::string TextAt(const Object& object, const std::string& pointer);
  // The same, decoded from base64.
  static std::string BytesAt(const Object& object, const std::string& pointer);

 private:
  KubernetesApi() = default;
  absl::StatusOr<Object> Call(const std::string& method, const Kind& kind,
                              const std::string& rest, std::string body = "");
  absl::StatusOr<HttpAnswer> Send(HttpRequest request);

  // Constant after Open.
  std::string server_;
  std::string account_;
  std::string namespace_;
  absl::Duration timeout_;

  HttpClient http_;
  std::mutex mutex_;
  absl::Time not_before_ = absl::InfinitePast();  // guarded by mutex_
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_STORE_KUBERNETES_API_H_
