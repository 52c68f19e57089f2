#include "volume/vm/disk_server.h"

#include <endian.h>

#include <cerrno>
#include <cstdint>
#include <string_view>
#include <utility>

namespace whale::vm {
namespace {

// Numbers are big-endian. The greeting is NBD's "oldstyle" one, which has
// nothing to negotiate.
struct __attribute__((packed)) NbdGreeting {
  uint64_t magic = htobe64(0x4e42444d41474943);
  uint64_t style = htobe64(0x00420281861253);
  uint64_t bytes = 0;
  // NBD_FLAG_HAS_FLAGS, _SEND_TRIM, _SEND_WRITE_ZEROES and _SEND_FAST_ZERO.
  uint32_t flags = htobe32(1 | 1 << 5 | 1 << 6 | 1 << 11);
  char reserved[124] = {};
};
struct __attribute__((packed)) NbdRequest {
  uint32_t magic;
  uint16_t flags, type;
  uint64_t cookie, offset;
  uint32_t length;
};
struct __attribute__((packed)) NbdReply {
  uint32_t magic = htobe32(0x67446698);
  uint32_t error = 0;
  uint64_t cookie = 0;
};
constexpr uint32_t kNbdRequestMagic = 0x25609513;
constexpr uint16_t kNbdRead = 0;
constexpr uint16_t kNbdWrite = 1;
constexpr uint16_t kNbdTrim = 4;
constexpr uint16_t kNbdWriteZeroes = 6;
constexpr uint32_t kMaxNbdRequestBytes = 32 * kMiB;

template <typename Message>
std::string_view BytesOf(const Message& message) {
  return {reinterpret_cast<const char*>(&message), sizeof message};
}

}  // namespace

DiskServer::DiskServer(Disk* disk, Channel channel)
    : disk_(disk), channel_(std::move(channel)), thread_([this] { Serve(); }) {}

DiskServer::~DiskServer() {
  channel_.Shutdown();
  thread_.join();
}

void DiskServer::Serve() {
  channel_.Send(BytesOf(NbdGreeting{.bytes = htobe64(disk_->bytes())}));
  while (ServeRequest()) {
  }
  channel_.Shutdown();
}

bool DiskServer::ServeRequest() {
  NbdRequest request{};
  if (!channel_.Receive(&request, sizeof request)) return false;
  const uint16_t type = be16toh(request.type);
  const uint64_t offset = be64toh(request.offset);
  const uint32_t length = be32toh(request.length);
  const bool has_data = type == kNbdRead || type == kNbdWrite;
  if (be32toh(request.magic) != kNbdRequestMagic ||
      (has_data ? length > kMaxNbdRequestBytes
                : type != kNbdTrim && type != kNbdWriteZeroes)) {
    return false;  // NBD_CMD_DISC, or something that was not offered
  }
  if (has_data) data_.resize(length);
  if (type == kNbdWrite && !channel_.Receive(data_.data(), length)) {
    return false;
  }
  const uint32_t error = Execute(type, offset, length);
  const NbdReply reply{.error = htobe32(error), .cookie = request.cookie};
  return channel_.Send(BytesOf(reply)) &&
         (type != kNbdRead || error != 0 || channel_.Send(data_));
}

uint32_t DiskServer::Execute(uint16_t type, uint64_t offset, uint32_t length) {
  if (offset > disk_->bytes() || length > disk_->bytes() - offset) {
    return EINVAL;
  }
  absl::Status status;
  if (type == kNbdRead) {
    status = disk_->Read(offset, data_);
  } else if (type == kNbdWrite) {
    status = disk_->Write(offset, data_);
  } else {
    status = disk_->Zero(offset, length);
  }
  if (status.ok()) return 0;
  // The next checkpoint reports the cause.
  return absl::IsResourceExhausted(status) ? ENOSPC : EIO;
}

}  // namespace whale::vm
