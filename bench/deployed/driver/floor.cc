#include "bench/deployed/driver/floor.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>

#include "bench/deployed/driver/poller.h"
#include "bench/deployed/driver/resp.h"
#include "bench/deployed/driver/tls_stream.h"
#include "common/status_macros.h"

namespace whale::bench::deployed {
namespace {

// A circular log. It is written once beforehand, so that no sync has to update
// the file system's metadata.
class FloorLog {
 public:
  absl::Status Create(const std::string& path) {
    file_ =
        FileDescriptor(open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL, 0600));
    if (!file_.valid()) return absl::ErrnoToStatus(errno, path);
    fcntl(file_.get(), F_SETFL, O_DIRECT);  // where the file system has it
    return Append(std::string(kFileBytes, 'x'));
  }

  absl::Status Append(std::string_view bytes) {
    if (!file_.valid()) return absl::OkStatus();
    while (!bytes.empty()) {
      const size_t copied = bytes.copy(buffer_->bytes, kFileBytes - offset_);
      const ssize_t padded = (copied + kBlockBytes - 1) & ~(kBlockBytes - 1);
      if (pwrite(file_.get(), buffer_->bytes, padded, offset_) != padded) {
        return absl::UnavailableError(
            "cannot write the log; is the disk full?");
      }
      offset_ = (offset_ + padded) % kFileBytes;
      bytes.remove_prefix(copied);
    }
    return fdatasync(file_.get()) == 0
               ? absl::OkStatus()
               : absl::ErrnoToStatus(errno, "fdatasync");
  }

 private:
  static constexpr size_t kBlockBytes = 4096, kFileBytes = 8 << 20;
  struct alignas(kBlockBytes) Buffer {
    char bytes[kFileBytes];
  };

  FileDescriptor file_;
  std::unique_ptr<Buffer> buffer_ = std::make_unique<Buffer>();
  size_t offset_ = 0;
};

class Floor {
 public:
  explicit Floor(SSL_CTX* tls) : tls_(tls) {}

  absl::Status Open(const FloorOptions& options) {
    AppendBulk(options.value, get_reply_);
    if (!options.file.empty()) WHALE_RETURN_IF_ERROR(log_.Create(options.file));
    peers_ = options.peers;
    for (const uint16_t port : options.earlier_peers) {
      WHALE_RETURN_IF_ERROR(Add(TlsStream::Dial(tls_, port)));
    }
    WHALE_ASSIGN_OR_RETURN(listener_, Listen(options.port));
    return poller_.Add(listener_.get(), kListener);
  }

  absl::Status Turn() {
    for (const epoll_event& event : poller_.Wait(kIdleNs)) {
      WHALE_RETURN_IF_ERROR(event.data.u32 == kListener
                                ? Add(TlsStream::Accept(tls_, listener_.get()))
                                : Receive(event.data.u32));
    }
    if (missing_acks_ == 0) {
      WHALE_RETURN_IF_ERROR(Acknowledge(in_round_, "+OK\r\n"));
      if (!waiting_.empty()) WHALE_RETURN_IF_ERROR(StartRound());
    }
    if (unsynced_.empty()) return absl::OkStatus();
    // One sync serves the rounds of all primaries.
    WHALE_RETURN_IF_ERROR(log_.Append(unsynced_));
    unsynced_.clear();
    return Acknowledge(unsynced_peers_, "+\r\n");
  }

 private:
  static constexpr uint32_t kListener = UINT32_MAX;
  static constexpr int64_t kIdleNs = 60'000'000'000;

  absl::Status Add(absl::StatusOr<TlsStream> stream) {
    WHALE_RETURN_IF_ERROR(stream.status());
    WHALE_RETURN_IF_ERROR(poller_.Add(stream->descriptor(), streams_.size()));
    streams_.push_back(*std::move(stream));
    return Receive(streams_.size() - 1);  // the handshake may have read ahead
  }

  absl::Status Receive(uint32_t peer) {
    TlsStream& stream = streams_[peer];
    WHALE_RETURN_IF_ERROR(stream.Receive());
    std::string_view rest = stream.input();
    for (auto message = TakeMessage(rest); !message.empty();
         message = TakeMessage(rest)) {
      WHALE_RETURN_IF_ERROR(OnMessage(peer, message));
    }
    stream.input().erase(0, stream.input().size() - rest.size());
    return absl::OkStatus();
  }

  absl::Status OnMessage(uint32_t peer, std::string_view message) {
    if (message.starts_with("*2\r\n$3\r\nGET"))
      return streams_[peer].Send(get_reply_);
    if (peer >= peers_) {
      waiting_.push_back(peer);
      puts_ += message;
    } else if (message.starts_with('+')) {
      --missing_acks_;
    } else {
      unsynced_peers_.push_back(peer);
      unsynced_ += message;
    }
    return absl::OkStatus();
  }

  absl::Status Acknowledge(std::vector<uint32_t>& streams,
                           std::string_view reply) {
    for (const uint32_t stream : streams) {
      WHALE_RETURN_IF_ERROR(streams_[stream].Send(reply));
    }
    streams.clear();
    return absl::OkStatus();
  }

  absl::Status StartRound() {
    round_.clear();
    AppendBulk(puts_, round_);
    puts_.clear();
    in_round_.swap(waiting_);
    missing_acks_ = peers_;
    for (size_t peer = 0; peer < peers_; ++peer) {
      WHALE_RETURN_IF_ERROR(streams_[peer].Send(round_));
    }
    unsynced_ += round_;
    return absl::OkStatus();
  }

  SSL_CTX* const tls_;
  Poller poller_;
  FileDescriptor listener_;
  FloorLog log_;
  std::vector<TlsStream> streams_;  // the peers first
  size_t peers_ = 0, missing_acks_ = 0;
  std::vector<uint32_t> waiting_, in_round_;  // the client of each put
  std::vector<uint32_t> unsynced_peers_;
  std::string puts_, round_, unsynced_, get_reply_;
};

}  // namespace

absl::Status ServeFloor(const FloorOptions& options, SSL_CTX* tls,
                        const std::function<void()>& on_ready) {
  Floor floor(tls);
  WHALE_RETURN_IF_ERROR(floor.Open(options));
  on_ready();
  while (true) WHALE_RETURN_IF_ERROR(floor.Turn());
}

}  // namespace whale::bench::deployed
