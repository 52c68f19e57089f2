#include "control/store/http_client.h"

#include <curl/curl.h>

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/name_cache.h"
#include "common/status_macros.h"

namespace whale::control {
namespace {

size_t AppendToBody(const char* data, size_t /*one*/, size_t bytes, void* to) {
  auto* body = static_cast<std::string*>(to);
  if (body->size() + bytes > kMaxHttpReplyBytes) return 0;
  body->append(data, bytes);
  return bytes;
}

absl::StatusCode CodeOfCurl(CURLcode code) {
  switch (code) {
    case CURLE_OPERATION_TIMEDOUT:
      return absl::StatusCode::kDeadlineExceeded;
    case CURLE_WRITE_ERROR:
      return absl::StatusCode::kResourceExhausted;
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CONNECT_ERROR:
      return absl::StatusCode::kUnauthenticated;
    default:
      return absl::StatusCode::kUnavailable;
  }
}

std::string PartOfUrl(CURLU* url, CURLUPart part) {
  char* text = nullptr;
  curl_url_get(url, part, &text, CURLU_DEFAULT_PORT);
  std::string result = text == nullptr ? "" : text;
  curl_free(text);
  return result;
}

// Returns an entry for CURLOPT_RESOLVE; empty: the URL needs none. libcurl
// would wait for its own lookup beyond the timeout, and then drop the reply.
absl::StatusOr<std::string> KeptAddresses(const HttpRequest& request) {
  const std::unique_ptr<CURLU, void (*)(CURLU*)> url(curl_url(),
                                                     curl_url_cleanup);
  curl_url_set(url.get(), CURLUPART_URL, request.url.c_str(), 0);
  const auto name =
      ParseHostPort(absl::StrCat(PartOfUrl(url.get(), CURLUPART_HOST), ":",
                                 PartOfUrl(url.get(), CURLUPART_PORT)));
  if (!request.socket_path.empty() || !name.ok() ||
      !NeedsNameServer(name->host)) {
    return "";
  }
  const KnownName known = NameCache::Shared().Await(*name, request.timeout);
  if (known.addresses.empty()) return absl::UnavailableError(known.why_none);
  std::string entry = name->Text();
  const char* separator = ":";
  for (const SocketAddress& address : known.addresses) {
    const std::string ip = address.Numeric().host;
    absl::StrAppend(&entry, separator,
                    address.family() == AF_INET6 ? "[" + ip + "]" : ip);
    separator = ",";
  }
  return entry;
}

void SetRequest(CURL* curl, const HttpRequest& request, absl::Duration left) {
  const auto set = [curl](CURLoption option, const std::string& text) {
    if (!text.empty()) curl_easy_setopt(curl, option, text.c_str());
  };
  set(CURLOPT_CUSTOMREQUEST, request.method);
  set(CURLOPT_URL, request.url);
  set(CURLOPT_POSTFIELDS, request.body);
  set(CURLOPT_CAINFO, request.tls.ca);
  set(CURLOPT_SSLCERT, request.tls.certificate);
  set(CURLOPT_SSLKEY, request.tls.key);
  set(CURLOPT_UNIX_SOCKET_PATH, request.socket_path);
  curl_easy_setopt(curl, CURLOPT_CAPATH, nullptr);  // not the system's CAs
#if CURL_AT_LEAST_VERSION(7, 87, 0)
  // Otherwise a CA that is added to the file counts only after a day.
  curl_easy_setopt(curl, CURLOPT_CA_CACHE_TIMEOUT, 0L);
#endif
  curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
  curl_easy_setopt(curl, CURLOPT_PROXY, "");
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_USERAGENT, "whale");
  // With HTTP/2, a timeout would leave a dead connection in use.
  curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, int64_t{CURL_HTTP_VERSION_1_1});
  curl_easy_setopt(curl, CURLOPT_DNS_CACHE_TIMEOUT, 0L);
  curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS,
                   std::max<int64_t>(1, absl::ToInt64Milliseconds(left)));
}

}  // namespace

HttpClient::~HttpClient() {
  for (CURL* curl : idle_) curl_easy_cleanup(curl);
}

void* HttpClient::TakeHandle() {
  const std::lock_guard lock(mutex_);
  if (idle_.empty()) return curl_easy_init();
  CURL* curl = idle_.back();
  idle_.pop_back();
  return curl;
}

absl::StatusOr<HttpAnswer> HttpClient::Call(const HttpRequest& request) {
  const absl::Time deadline = absl::Now() + request.timeout;
  WHALE_ASSIGN_OR_RETURN(const std::string kept, KeptAddresses(request));
  CURL* curl = TakeHandle();
  if (curl == nullptr) return absl::UnavailableError("libcurl cannot start");
  SetRequest(curl, request, deadline - absl::Now());
  curl_slist* const addresses =
      kept.empty() ? nullptr : curl_slist_append(nullptr, kept.c_str());
  curl_easy_setopt(curl, CURLOPT_RESOLVE, addresses);
  curl_slist* headers = nullptr;
  for (const std::string& header : request.headers) {
    headers = curl_slist_append(headers, header.c_str());
  }
  HttpAnswer answer;
  char error[CURL_ERROR_SIZE] = {};
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, error);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, &AppendToBody);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &answer.body);
  const CURLcode code = curl_easy_perform(curl);
  int64_t status = 0;
  curl_off_t retry_after_s = 0;
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  curl_easy_getinfo(curl, CURLINFO_RETRY_AFTER, &retry_after_s);
  answer.status = static_cast<int>(status);
  answer.retry_after = absl::Seconds(retry_after_s);
  curl_easy_reset(curl);
  curl_slist_free_all(headers);
  curl_slist_free_all(addresses);
  const std::lock_guard lock(mutex_);
  idle_.push_back(curl);
  if (code == CURLE_OK) return answer;
  const char* why = error[0] != 0 ? error : curl_easy_strerror(code);
  return absl::Status(CodeOfCurl(code),
                      code == CURLE_WRITE_ERROR
                          ? absl::StrCat("the reply is longer than ",
                                         kMaxHttpReplyBytes >> 20, " MiB")
                          : why);
}

}  // namespace whale::control
