#include "control/rpc/trial_handshake.h"

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/generic/generic_stub.h>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <functional>
#include <memory>
#include <random>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/status_macros.h"
#include "control/rpc/channel.h"
#include "fabric/tcp/tls.h"

namespace whale::control {
namespace {

// A handshake of TLS 1.3 has three flights, each of a few records.
constexpr int kMaxTrialRounds = 100;
constexpr int kTrialPeerSeconds = 3600;

std::string WrittenPem(const std::function<int(BIO*)>& write) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> bio(BIO_new(BIO_s_mem()),
                                                      BIO_free);
  WHALE_CHECK(write(bio.get()) == 1);
  char* data = nullptr;
  const size_t bytes = BIO_get_mem_data(bio.get(), &data);
  return {data, bytes};
}

grpc::Status CallUnknownMethod(const std::shared_ptr<grpc::Channel>& channel) {
  grpc::CompletionQueue queue;
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() +
                       std::chrono::milliseconds(kTlsConnectMs));
  const grpc::Slice empty;
  grpc::ByteBuffer reply;
  grpc::Status status;
  const auto call = grpc::GenericStub(channel).PrepareUnaryCall(
      &context, "/whale.Trial/None", grpc::ByteBuffer(&empty, 1), &queue);
  call->StartCall();
  call->Finish(&reply, &status, /*tag=*/&status);
  void* tag = nullptr;
  bool is_ok = false;
  WHALE_CHECK(queue.Next(&tag, &is_ok));
  return status;
}

}  // namespace

fabric::TcpTls MakeTrialPeer() {
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      EVP_EC_gen("P-256"), EVP_PKEY_free);
  const std::unique_ptr<X509, decltype(&X509_free)> owner(X509_new(),
                                                          X509_free);
  X509* const x509 = owner.get();
  WHALE_CHECK(key != nullptr && x509 != nullptr);
  X509_set_version(x509, X509_VERSION_3);
  ASN1_INTEGER_set(X509_get_serialNumber(x509), 1);
  X509_gmtime_adj(X509_getm_notBefore(x509), -kTrialPeerSeconds);
  X509_gmtime_adj(X509_getm_notAfter(x509), kTrialPeerSeconds);
  X509_NAME_add_entry_by_txt(
      X509_get_subject_name(x509), "CN", MBSTRING_ASC,
      reinterpret_cast<const unsigned char*>(kTrialPeerName), -1, -1, 0);
  X509_set_issuer_name(x509, X509_get_subject_name(x509));
  X509_set_pubkey(x509, key.get());
  WHALE_CHECK(X509_sign(x509, key.get(), EVP_sha256()) > 0);
  return {.certificate = WrittenPem(
              [x509](BIO* bio) { return PEM_write_bio_X509(bio, x509); }),
          .key = WrittenPem([&key](BIO* bio) {
            return PEM_write_bio_PrivateKey(bio, key.get(), nullptr, nullptr, 0,
                                            nullptr, nullptr);
          })};
}

absl::Status TryGnuTlsHandshake(const fabric::TcpTls& client,
                                const fabric::TcpTls& server,
                                const std::string& host) {
  using fabric::tcp::TlsContext;
  WHALE_ASSIGN_OR_RETURN(const auto client_context, TlsContext::Create(client));
  WHALE_ASSIGN_OR_RETURN(const auto server_context, TlsContext::Create(server));
  std::array<int, 2> ends{};
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0,
                 ends.data()) != 0) {
    return absl::ErrnoToStatus(errno, "socketpair");
  }
  const std::function<size_t(size_t)> no_limit;
  const auto caller =
      client_context->Connect(FileDescriptor(ends[0]), host, &no_limit);
  const auto callee =
      server_context->Accept(FileDescriptor(ends[1]), &no_limit);
  if (caller == nullptr || callee == nullptr) {
    return absl::ResourceExhaustedError("this process is out of memory");
  }
  // The client finishes its handshake before the server has checked the
  // client's certificate. So only the arrival of data shows that both agree.
  std::array<std::byte, 1> data{};
  const std::array pieces = {iovec{data.data(), data.size()}};
  for (int round = 0; round < kMaxTrialRounds; ++round) {
    if (caller->Send(pieces).is_over) {
      return absl::UnavailableError(caller->why_over());
    }
    const fabric::tcp::Moved received = callee->Receive(data);
    if (received.bytes > 0) return absl::OkStatus();
    if (received.is_over) return absl::UnavailableError(callee->why_over());
  }
  return absl::DeadlineExceededError("the handshake does not end");
}

absl::Status TryGrpcHandshake(const fabric::TcpTls& client,
                              const fabric::TcpTls& server,
                              const std::string& host) {
  // gRPC's in-process channels and its channels from descriptors have no TLS.
  // An abstract Unix socket needs neither a port nor a file.
  std::random_device random;
  const std::string address =
      absl::StrCat("unix-abstract:whale-trial-", random(), "-", random());
  grpc::SslServerCredentialsOptions options(
      GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY);
  options.pem_root_certs = server.ca;
  options.pem_key_cert_pairs.push_back({server.key, server.certificate});
  grpc::CallbackGenericService without_methods;
  grpc::ServerBuilder builder;
  builder.AddListeningPort(address, grpc::SslServerCredentials(options));
  builder.RegisterCallbackGenericService(&without_methods);
  const std::unique_ptr<grpc::Server> callee = builder.BuildAndStart();
  if (callee == nullptr) return absl::UnavailableError("no server can start");
  const grpc::Status status = CallUnknownMethod(OpenChannel(
      address,
      grpc::SslCredentials({client.ca, client.key, client.certificate}),
      kTlsConnectMs, ArgumentsForName({host, 1})));
  callee->Shutdown(std::chrono::system_clock::now());
  return status.error_code() == grpc::StatusCode::UNIMPLEMENTED
             ? absl::OkStatus()
             : FromGrpc(status);
}

}  // namespace whale::control
