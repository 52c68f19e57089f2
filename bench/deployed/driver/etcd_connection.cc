// A client of etcd, with as much of HTTP/2 (RFC 9113) as one unary gRPC call at
// a time needs. The gRPC library cannot join the driver's event loop, and its
// threads would take CPU time from etcd on shared cores.
#include <algorithm>
#include <utility>

#include "bench/deployed/driver/connection.h"
#include "bench/deployed/driver/tls_stream.h"
#include "common/check.h"
#include "common/status_macros.h"
#include "proto/etcd.pb.h"

namespace whale::bench::deployed {
namespace {

enum class Frame : uint8_t {
  kData = 0,
  kHeaders = 1,
  kReset = 3,
  kSettings = 4,
  kPing = 6,
  kGoAway = 7,
  kWindowUpdate = 8,
};
constexpr uint8_t kEndStream = 1, kAck = 1, kEndHeaders = 4;
constexpr uint32_t kInitialWindowSetting = 4;
constexpr size_t kFrameHeaderBytes = 9, kSettingBytes = 6, kGrpcPrefixBytes = 5;
constexpr int64_t kMaxFrameBytes = 16384;
constexpr int64_t kDefaultWindowBytes = 65535, kReceiveWindowBytes = 1 << 30;

std::string ToBigEndian(uint32_t number, int bytes) {
  std::string out;
  while (bytes-- > 0) out += static_cast<char>(number >> (8 * bytes));
  return out;
}

uint32_t FromBigEndian(std::string_view bytes) {
  uint32_t number = 0;
  for (const char byte : bytes)
    number = number << 8 | static_cast<uint8_t>(byte);
  return number;
}

// Names are indexes of HPACK's static table (RFC 7541).
std::string HeaderBlock(const std::string& method) {
  const auto literal = [](const std::string& text) {
    return ToBigEndian(text.size(), 1) + text;
  };
  std::string block = "\x83\x87";                           // POST, https
  block += "\x04" + literal("/etcdserverpb.KV/" + method);  // :path
  block += "\x01" + literal("localhost");                   // :authority
  block += "\x0f\x10" + literal("application/grpc");        // content-type
  return block;
}

class EtcdConnection final : public Connection {
 public:
  EtcdConnection(TlsStream stream, Done done)
      : stream_(std::move(stream)), done_(std::move(done)) {
    Append(Frame::kSettings, 0, 0,
           ToBigEndian(kInitialWindowSetting, 2) +
               ToBigEndian(kReceiveWindowBytes, 4));
    Append(Frame::kWindowUpdate, 0, 0, ToBigEndian(kReceiveWindowBytes, 4));
  }

  int descriptor() const override { return stream_.descriptor(); }

  void Start(const Request& request) override {
    request_ = request;
    call_ = std::exchange(next_call_, next_call_ + 2);
    call_credit_bytes_ = 0;
    reply_.clear();
    // A get has its key in the same field, and is linearizable by default.
    etcdserverpb::PutRequest message;
    message.set_key(std::string(request.key));
    if (request.is_put) message.set_value(std::string(request.value));
    unsent_ = '\0' + ToBigEndian(message.ByteSizeLong(), 4);
    WHALE_CHECK(message.AppendToString(&unsent_));
    Append(Frame::kHeaders, kEndHeaders, call_,
           request.is_put ? put_headers_ : get_headers_);
  }

  absl::StatusOr<int64_t> Flush() override {
    while (true) {
      const int64_t bytes =
          std::min({std::ssize(unsent_), kMaxFrameBytes, window_bytes_,
                    initial_window_bytes_ + call_credit_bytes_});
      if (bytes <= 0) break;
      Append(Frame::kData, bytes == std::ssize(unsent_) ? kEndStream : 0, call_,
             std::string_view(unsent_).substr(0, bytes));
      unsent_.erase(0, bytes);
      window_bytes_ -= bytes;
      call_credit_bytes_ -= bytes;
    }
    WHALE_RETURN_IF_ERROR(stream_.Send(output_));
    output_.clear();
    return kMaxIdleNs;
  }

  absl::Status Receive() override {
    WHALE_RETURN_IF_ERROR(stream_.Receive());
    std::string_view rest = stream_.input();
    while (rest.size() >= kFrameHeaderBytes) {
      const size_t length = FromBigEndian(rest.substr(0, 3));
      if (rest.size() < kFrameHeaderBytes + length) break;
      const auto type = static_cast<Frame>(rest[3]);
      const uint32_t call = FromBigEndian(rest.substr(5, 4));
      const std::string_view body = rest.substr(kFrameHeaderBytes, length);
      if (type == Frame::kGoAway)
        return absl::UnavailableError("etcd closed the connection");
      if (call == 0) {
        OnConnectionFrame(type, rest[4], body);
      } else if (call == call_) {
        OnCallFrame(type, rest[4], body);
      }
      rest.remove_prefix(kFrameHeaderBytes + length);
    }
    stream_.input().erase(0, stream_.input().size() - rest.size());
    return absl::OkStatus();
  }

 private:
  void Append(Frame type, uint8_t flags, uint32_t call, std::string_view body) {
    output_ += ToBigEndian(body.size(), 3);
    output_ += {static_cast<char>(type), static_cast<char>(flags)};
    output_ += ToBigEndian(call, 4);
    output_ += body;
  }

  void OnConnectionFrame(Frame type, uint8_t flags, std::string_view body) {
    if (type == Frame::kWindowUpdate) {
      window_bytes_ += FromBigEndian(body);
    } else if (type == Frame::kPing && flags != kAck) {
      Append(type, kAck, 0, body);
    } else if (type == Frame::kSettings && flags != kAck) {
      for (; body.size() >= kSettingBytes; body.remove_prefix(kSettingBytes)) {
        if (FromBigEndian(body.substr(0, 2)) == kInitialWindowSetting) {
          initial_window_bytes_ = FromBigEndian(body.substr(2, 4));
        }
      }
      Append(type, kAck, 0, {});
    }
  }

  void OnCallFrame(Frame type, uint8_t flags, std::string_view body) {
    if (type == Frame::kWindowUpdate) {
      call_credit_bytes_ += FromBigEndian(body);
    } else if (type == Frame::kData) {
      reply_ += body;
      received_bytes_ += body.size();
      if (received_bytes_ > kReceiveWindowBytes / 2) {
        Append(Frame::kWindowUpdate, 0, 0,
               ToBigEndian(std::exchange(received_bytes_, 0), 4));
      }
    } else if (type == Frame::kReset ||
               (type == Frame::kHeaders && (flags & kEndStream) != 0)) {
      call_ = 0;
      unsent_.clear();
      done_(request_.id, Outcome());
    }
  }

  // A unary call that fails has no message, so trailers need no decoding.
  absl::Status Outcome() const {
    if (reply_.size() < kGrpcPrefixBytes)
      return absl::UnknownError("etcd refused a request");
    if (request_.is_put) return absl::OkStatus();
    etcdserverpb::RangeResponse range;
    if (!range.ParseFromArray(reply_.data() + kGrpcPrefixBytes,
                              reply_.size() - kGrpcPrefixBytes) ||
        range.kvs().empty()) {
      return absl::NotFoundError("etcd did not return the key");
    }
    return CheckValue(range.kvs(0).value(), request_.value);
  }

  TlsStream stream_;
  Done done_;
  const std::string put_headers_ = HeaderBlock("Put");
  const std::string get_headers_ = HeaderBlock("Range");
  std::string output_ = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
  int64_t window_bytes_ = kDefaultWindowBytes;
  int64_t initial_window_bytes_ = kDefaultWindowBytes;
  int64_t received_bytes_ = 0;
  uint32_t next_call_ = 1;

  uint32_t call_ = 0;  // the stream in flight; 0: none
  Request request_;
  int64_t call_credit_bytes_ = 0;  // beyond the initial window
  std::string unsent_, reply_;
};

}  // namespace

Connected ConnectEtcd(const Endpoint& endpoint, const Done& done) {
  WHALE_CHECK(endpoint.tls != nullptr);
  constexpr unsigned char kHttp2[] = {2, 'h', '2'};
  WHALE_CHECK(SSL_CTX_set_alpn_protos(endpoint.tls, kHttp2, sizeof(kHttp2)) ==
              0);
  WHALE_ASSIGN_OR_RETURN(auto stream,
                         TlsStream::Dial(endpoint.tls, endpoint.port));
  auto connection = std::make_unique<EtcdConnection>(std::move(stream), done);
  WHALE_RETURN_IF_ERROR(connection->Flush().status());
  return connection;
}

}  // namespace whale::bench::deployed
