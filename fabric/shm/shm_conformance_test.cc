// The conformance suite on shared memory.
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <sstream>
#include <string>
#include <vector>

#include "common/check.h"
#include "common/clock.h"
#include "common/file_descriptor.h"
#include "fabric/conformance/hostile_fixture.h"
#include "fabric/conformance/suite.h"
#include "fabric/shared_memory.h"
#include "fabric/shm/layout.h"
#include "fabric/shm/shm_fabric.h"
#include "tests/support/test_size.h"

namespace whale::fabric::shm_conformance_test {
namespace {

class ShmFixture : public ProviderFixture {
 public:
  explicit ShmFixture(ShmOptions options = {}) {
    // Memory that two threads of a loaded machine write to; waiting too briefly
    // would only make the test choose the other right answer.
    options.revoke_wait_us = 10'000'000;
    std::string pattern =
        (std::filesystem::temp_directory_path() / "whale-shm-XXXXXX").string();
    WHALE_CHECK(mkdtemp(pattern.data()) != nullptr);
    directory_ = pattern;
    for (size_t i = 0; i < fabrics_.size(); ++i) {
      options.listen_path = directory_ + "/" + std::to_string(i) + ".sock";
      auto fabric = CreateShmFabric(options);
      WHALE_CHECK(fabric.ok());
      fabrics_[i] = *std::move(fabric);
    }
  }
  ~ShmFixture() override {
    for (auto& fabric : fabrics_) fabric.reset();
    for (std::byte* pool : pools_) munmap(pool, kGuardBytes + kPoolBytes);
    std::filesystem::remove_all(directory_);
  }

  Fabric& fabric(size_t index) override { return *fabrics_[index]; }
  Memory MakeMemory(size_t index, size_t length_bytes) override {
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
  int64_t NowNs() override { return clock_.NowNs(); }
  // In the rings, which are all mapped here, all that was put in is taken.
  bool ForgeRoom(size_t) override {
    std::ifstream maps("/proc/self/maps");
    for (std::string line; std::getline(maps, line);) {
      if (line.find("rw-s") == std::string::npos ||
          line.find("whale-ring") == std::string::npos) {
        continue;
      }
      uintptr_t begin = 0;
      std::istringstream(line) >> std::hex >> begin;
      auto* ring = reinterpret_cast<shm::RingHeader*>(begin);
      __atomic_store_n(&ring->head,
                       __atomic_load_n(&ring->tail, __ATOMIC_RELAXED),
                       __ATOMIC_RELEASE);
    }
    return true;
  }
  std::string DeadAddress() override { return directory_ + "/nobody.sock"; }

 private:
  std::string directory_;
  std::vector<SharedMemory> memories_;
  std::vector<FileDescriptor> files_;
  std::vector<std::byte*> pools_;
  std::array<std::unique_ptr<Fabric>, 3> fabrics_;
  BootClock clock_;
};

Provider Hostile(uint64_t seed) {
  return {"hostile" + std::to_string(seed), [seed] {
            return std::make_unique<HostileFixture<ShmFixture>>(seed);
          }};
}

INSTANTIATE_TEST_SUITE_P(
    HostileShm, FabricConformance,
    testing::ValuesIn(SampleAndRest({Hostile(1)}, {Hostile(2), Hostile(3)})));

// WRITEs into the memory of these fabrics need a flush by its owner, who does
// it in its own time.
ShmOptions FlushingLate() {
  const auto asked = std::make_shared<uint64_t>(0);
  return {.persist = [asked](const std::byte*, size_t) { return *asked + 3; },
          .is_durable = [asked](uint64_t ticket) { return ++*asked > ticket; }};
}

INSTANTIATE_TEST_SUITE_P(
    Shm, FabricConformance,
    testing::Values(
        Provider{"shm", [] { return std::make_unique<ShmFixture>(); }},
        Provider{"flushinglate",
                 [] { return std::make_unique<ShmFixture>(FlushingLate()); }}),
    [](const auto& info) { return info.param.name; });

}  // namespace
}  // namespace whale::fabric::shm_conformance_test
