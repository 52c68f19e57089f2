// The conformance suite on two fabrics as one, with connections on either side.
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/check.h"
#include "common/clock.h"
#include "common/file_descriptor.h"
#include "fabric/conformance/suite.h"
#include "fabric/pair/pair_fabric.h"
#include "fabric/shared_memory.h"
#include "fabric/shm/shm_fabric.h"
#include "fabric/tcp/tcp_fabric.h"
#include "tests/support/test_size.h"

namespace whale::fabric::pair_conformance_test {
namespace {

// A pair as its clients know it. Here they get grants, unlike those of a
// server, so that the suite can test all that is done on their connections.
class PairForClients final : public PairFabric {
 public:
  // `for_clients` is `clients`.
  PairForClients(std::unique_ptr<Fabric> servers,
                 std::unique_ptr<Fabric> clients, Fabric* for_clients)
      : PairFabric(std::move(servers), std::move(clients)),
        for_clients_(for_clients) {}

  std::string address() const override { return for_clients_->address(); }
  absl::StatusOr<RegionId> Register(const Memory& memory,
                                    const Access& access) override {
    const auto region = PairFabric::Register(memory, access);
    if (region.ok())
      granted_[*region] = *for_clients_->Register(memory, access);
    return region;
  }
  void Deregister(RegionId region) override {
    for_clients_->Deregister(granted_[region]);
    PairFabric::Deregister(region);
  }
  Grant MakeGrant(RegionId region, uint64_t offset_bytes,
                  uint64_t length_bytes) const override {
    return for_clients_->MakeGrant(granted_.at(region), offset_bytes,
                                   length_bytes);
  }

 private:
  Fabric* const for_clients_;
  std::map<RegionId, RegionId> granted_;
};

enum class Side { kServers, kClients };

class PairFixture : public ProviderFixture {
 public:
  // `servers`: the fabric among servers. `side`: the one on which the second
  // end is called. Only tcp reaches that of another kind.
  PairFixture(const std::string& servers, Side side) : servers_(servers) {
    std::string pattern =
        (std::filesystem::temp_directory_path() / "whale-pair-XXXXXX").string();
    WHALE_CHECK(mkdtemp(pattern.data()) != nullptr);
    directory_ = pattern;
    for (size_t i = 0; i < pairs_.size(); ++i) {
      auto first = servers == "shm" ? Keep(CreateShmFabric(ShmOptionsOf(i)))
                                    : Keep(CreateTcpFabric(kAnyPort));
      auto second = Keep(CreateTcpFabric(kAnyPort));
      Fabric* const for_clients = second.get();
      if (side == Side::kClients && i == 1) {
        pairs_[i] = std::make_unique<PairForClients>(
            std::move(first), std::move(second), for_clients);
      } else {
        pairs_[i] =
            std::make_unique<PairFabric>(std::move(first), std::move(second));
      }
    }
  }
  ~PairFixture() override {
    for (auto& pair : pairs_) pair.reset();
    for (std::byte* pool : pools_) munmap(pool, kGuardBytes + kPoolBytes);
    std::filesystem::remove_all(directory_);
  }

  bool has_streams() const override { return false; }
  Fabric& fabric(size_t index) override { return *pairs_[index]; }
  Memory MakeMemory(size_t, size_t length_bytes) override {
    auto memory = SharedMemory::Create(length_bytes, "conformance");
    WHALE_CHECK(memory.ok());
    memories_.push_back(*std::move(memory));
    return memories_.back().memory();
  }
  Memory MakePool(size_t index) override {
    const std::string path = directory_ + "/pool-" + std::to_string(index);
    const int fd = open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    const size_t bytes = kGuardBytes + kPoolBytes;
    WHALE_CHECK(fd >= 0 && ftruncate(fd, bytes) == 0);
    files_.emplace_back(fd);
    void* base =
        mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    WHALE_CHECK(base != MAP_FAILED);
    pools_.push_back(static_cast<std::byte*>(base));
    return {.base = pools_.back() + kGuardBytes,
            .length_bytes = kPoolBytes,
            .fd = fd,
            .fd_offset = kGuardBytes};
  }
  bool pools_need_trust() const override { return true; }
  // On tcp, a peer's requests are carried out while their owner waits.
  void Pump() override {
    for (Fabric* fabric : parts_) fabric->Wait(0);
  }
  int64_t NowNs() override { return clock_.NowNs(); }
  std::string DeadAddress() override {
    return servers_ == "shm" ? directory_ + "/nobody.sock" : "127.0.0.1:1";
  }

 private:
  inline static const TcpOptions kAnyPort{.listen_address = "127.0.0.1:0"};

  ShmOptions ShmOptionsOf(size_t index) const {
    return {.listen_path = directory_ + "/" + std::to_string(index) + ".sock",
            .revoke_wait_us = 10'000'000};
  }
  std::unique_ptr<Fabric> Keep(absl::StatusOr<std::unique_ptr<Fabric>> opened) {
    WHALE_CHECK_MSG(opened.ok(), opened.status().ToString().c_str());
    parts_.push_back(opened->get());
    return *std::move(opened);
  }

  const std::string servers_;
  std::string directory_;
  std::vector<SharedMemory> memories_;
  std::vector<FileDescriptor> files_;
  std::vector<std::byte*> pools_;
  std::vector<Fabric*> parts_;  // of all pairs
  std::array<std::unique_ptr<Fabric>, 3> pairs_;
  BootClock clock_;
};

Provider MakeProvider(const std::string& name, const std::string& servers,
                      Side side) {
  return {name, [=] { return std::make_unique<PairFixture>(servers, side); }};
}

INSTANTIATE_TEST_SUITE_P(Pair, FabricConformance,
                         testing::ValuesIn(SampleAndRest(
                             {MakeProvider("shm", "shm", Side::kServers),
                              MakeProvider("clients", "tcp", Side::kClients)},
                             {MakeProvider("tcp", "tcp", Side::kServers)})),
                         [](const auto& info) { return info.param.name; });

}  // namespace
}  // namespace whale::fabric::pair_conformance_test
