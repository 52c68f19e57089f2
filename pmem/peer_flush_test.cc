// The hooks of servers and benchmarks, on each fabric and on both kinds of
// media. The simulator has other hooks.
#include "pmem/peer_flush.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>
#include <memory>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "common/file_descriptor.h"
#include "fabric/open.h"
#include "fabric/shared_memory.h"
#include "fabric/shm/test_support.h"
#include "fabric/verbs/local_exchange.h"
#include "pmem/disk_domain.h"

namespace whale::pmem::peer_flush_test {
namespace {

using fabric::EventKind;
using fabric::Opcode;

constexpr size_t kRanges = 3;
constexpr size_t kBytes = kRanges * kDiskBlockBytes;
constexpr uint64_t kRounds = 10;

// Persistent memory, whose media get what was written back only by a fence.
class FencedMemory final : public PersistenceDomain {
 public:
  explicit FencedMemory(const std::byte* base) : base_(base) {}

  std::string_view name() const override { return "pmem"; }
  Survives survives() const override { return Survives::kPower; }
  bool persist_is_free() const override { return false; }
  void WriteBack(const void* data, size_t length_bytes) override {
    std::memcpy(&queued_[static_cast<const std::byte*>(data) - base_], data,
                length_bytes);
  }
  Ticket Fence() override {
    media_ = queued_;
    ++fences_;
    return 0;
  }

  const std::byte* media() const { return media_.data(); }
  uint64_t fences() const { return fences_; }

 private:
  const std::byte* const base_;
  std::array<std::byte, kBytes> queued_{};
  std::array<std::byte, kBytes> media_{};
  uint64_t fences_ = 0;
};

class PeerFlushTest : public testing::TestWithParam<std::string> {
 protected:
  std::unique_ptr<fabric::Fabric> Open(const std::string& name) {
    fabric::OpenOptions options{.name = GetParam()};
    fabric::TcpOptions tcp{.listen_address = "127.0.0.1:0"};
    options.shm.listen_path = directory_ / name;
    options.tcp = [&] { return tcp; };
    options.verbs.flush.durable = true;
    options.verbs.flush.insist = fabric::FlushMethod::kReceiverFlush;
    options.make_exchange = [&](const std::string&) {
      return hub_.Listen(name);
    };
    LetPeersFlush(domain_.get(), &options.shm);
    LetPeersFlush(domain_.get(), &tcp);
    LetPeersFlush(domain_.get(), &options.verbs);
    return fabric::Open(options).value().fabric;
  }

  template <typename Domain>
  const Domain& ConnectTo(std::unique_ptr<Domain> domain) {
    const Domain& result = *domain;
    domain_ = std::move(domain);
    owner_ = Open("owner");
    writer_ = Open("writer");
    const fabric::RegionId region =
        owner_
            ->Register(memory_.memory(),
                       {.remote_read = true, .remote_write = true})
            .value();
    grant_ = owner_->MakeGrant(region, 0, kBytes);
    link_ = writer_->Connect(owner_->address(), {});
    AwaitAtWriter(EventKind::kConnected);
    writer_->TrustPeer(link_);
    return result;
  }

  void AwaitAtWriter(EventKind kind) {
    using Clock = std::chrono::steady_clock;
    const auto deadline = Clock::now() + std::chrono::minutes(1);
    fabric::Event event;
    while (writer_->Poll({&event, 1}) == 0) {
      ASSERT_LT(Clock::now(), deadline);
      if (owner_->Poll({&event, 1}) == 1 &&
          event.kind == EventKind::kConnectRequest) {
        owner_->TrustPeer(event.connection);
        owner_->Accept(event.connection, {});
      }
      std::this_thread::yield();
    }
    ASSERT_EQ(event.kind, kind);
    ASSERT_EQ(event.outcome, fabric::Outcome::kOk);
  }

  // Writes `word` into each range, and returns once that is acknowledged.
  void Deliver(uint64_t word, bool flushes = true) {
    std::vector<fabric::WorkRequest> round;
    for (size_t i = 0; i < (flushes ? 2 : 1) * kRanges; ++i) {
      const bool is_write = i < kRanges;
      round.push_back(
          {.opcode = is_write ? Opcode::kWrite : Opcode::kRemoteFlush,
           .inline_data = is_write,
           .local = is_write ? &word : nullptr,
           .length_bytes = sizeof(word),
           .remote_key = grant_.key,
           .remote_address = grant_.address + i % kRanges * kDiskBlockBytes});
    }
    round.back().signaled = true;
    ASSERT_EQ(writer_->Post(link_, round), fabric::PostResult::kOk);
    AwaitAtWriter(EventKind::kCompleted);
  }

  static void ExpectInEachRange(const std::byte* image, uint64_t word) {
    for (size_t at = 0; at < kBytes; at += kDiskBlockBytes) {
      EXPECT_EQ(std::memcmp(image + at, &word, sizeof(word)), 0)
          << "round " << word << ", byte " << at;
    }
  }

  fabric::shm::TemporaryDirectory directory_;
  fabric::LocalExchangeHub hub_;
  fabric::SharedMemory memory_ =
      fabric::SharedMemory::Create(kBytes, "pool").value();
  FileDescriptor file_;
  std::unique_ptr<PersistenceDomain> domain_;
  std::unique_ptr<fabric::Fabric> owner_;
  std::unique_ptr<fabric::Fabric> writer_;
  fabric::Grant grant_;
  fabric::ConnectionId link_;
};

TEST_P(PeerFlushTest, OneFencePrecedesTheAcknowledgement) {
  const auto& domain =
      ConnectTo(std::make_unique<FencedMemory>(memory_.data()));
  for (uint64_t round = 1; round <= kRounds; ++round) {
    ASSERT_NO_FATAL_FAILURE(Deliver(round));
    ExpectInEachRange(domain.media(), round);
    EXPECT_EQ(domain.fences(), round);
  }
  Deliver(0, /*flushes=*/false);
  EXPECT_EQ(domain.fences(), kRounds);
}

TEST_P(PeerFlushTest, OneSyncPrecedesTheAcknowledgement) {
  std::string path = testing::TempDir() + "whale_flush_XXXXXX";
  file_ = FileDescriptor(mkstemp(path.data()));
  unlink(path.c_str());
  ASSERT_EQ(ftruncate(file_.get(), kBytes), 0);
  const auto& domain = ConnectTo(std::make_unique<DiskDomain>(
      memory_.data(), kBytes, file_.get(), 0, path));
  for (uint64_t round = 1; round <= kRounds; ++round) {
    ASSERT_NO_FATAL_FAILURE(Deliver(round));
    EXPECT_EQ(domain.syncs().finished, round);
    EXPECT_EQ(domain.unwritten().bytes, 0U);
    std::array<std::byte, kBytes> image{};
    ASSERT_EQ(pread(file_.get(), image.data(), kBytes, 0), ssize_t{kBytes});
    ExpectInEachRange(image.data(), round);
  }
}

INSTANTIATE_TEST_SUITE_P(All, PeerFlushTest,
                         testing::Values("shm", "tcp", "verbs"),
                         [](const auto& info) { return info.param; });

}  // namespace
}  // namespace whale::pmem::peer_flush_test
