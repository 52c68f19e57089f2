// The conformance suite on TCP: over IPv4 and IPv6, with system calls that move
// few bytes each, and through the hostile fabric.
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "common/check.h"
#include "common/clock.h"
#include "common/prng.h"
#include "fabric/conformance/hostile_fixture.h"
#include "fabric/conformance/suite.h"
#include "fabric/shared_memory.h"
#include "fabric/tcp/tcp_fabric.h"
#include "fabric/tcp/test_certificates.h"
#include "tests/support/test_size.h"

namespace whale::fabric::tcp_conformance_test {
namespace {

class TcpFixture : public ProviderFixture {
 public:
  explicit TcpFixture(TcpOptions options = {}) {
    if (options.listen_address.empty()) options.listen_address = "127.0.0.1:0";
    for (auto& fabric : fabrics_) {
      auto opened = CreateTcpFabric(options);
      WHALE_CHECK_MSG(opened.ok(), opened.status().ToString().c_str());
      fabric = *std::move(opened);
    }
  }

  ~TcpFixture() override {
    for (void* pool : pools_) munmap(pool, kPoolBytes);
  }

  Fabric& fabric(size_t index) override { return *fabrics_[index]; }
  Memory MakeMemory(size_t, size_t length_bytes) override {
    auto memory = SharedMemory::Create(length_bytes, "conformance");
    WHALE_CHECK(memory.ok());
    memories_.push_back(*std::move(memory));
    return memories_.back().memory();
  }
  Memory MakePool(size_t) override {
    files_.emplace_back(std::tmpfile(), &std::fclose);
    const int fd = fileno(files_.back().get());
    WHALE_CHECK(ftruncate(fd, kPoolBytes) == 0);
    void* base =
        mmap(nullptr, kPoolBytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    WHALE_CHECK(base != MAP_FAILED);
    pools_.push_back(base);
    return {.base = static_cast<std::byte*>(base),
            .length_bytes = kPoolBytes,
            .fd = fd};
  }
  bool pools_need_trust() const override { return true; }
  // A peer's requests are carried out while its owner waits.
  void Pump() override {
    for (auto& fabric : fabrics_) fabric->Wait(0);
  }
  int64_t NowNs() override { return clock_.NowNs(); }
  std::string DeadAddress() override { return "127.0.0.1:1"; }

 private:
  std::vector<SharedMemory> memories_;
  std::vector<std::unique_ptr<std::FILE, int (*)(std::FILE*)>> files_;
  std::vector<void*> pools_;
  std::array<std::unique_ptr<Fabric>, 3> fabrics_;
  BootClock clock_;
};

template <typename Fixture = TcpFixture, typename... Arguments>
Provider MakeProvider(const std::string& name, Arguments... arguments) {
  return {name, [=] { return std::make_unique<Fixture>(arguments...); }};
}

// System calls move one byte or one word where little is left, and odd parts of
// the rest, so that frames and words are cut everywhere.
TcpOptions MovingLittle() {
  return {.limit_transfer = [prng = Prng(1)](size_t wanted) mutable {
    if (wanted <= 64) return prng.Chance(0.5) ? 1 : std::min<size_t>(wanted, 8);
    return 1 + prng.Below(wanted);
  }};
}

// WRITEs into the memory of these fabrics need a flush by its owner.
TcpOptions Flushing() {
  return {.persist = [](const std::byte*, size_t) { return 0; }};
}

// These do it in their own time.
TcpOptions FlushingLate() {
  const auto asked = std::make_shared<uint64_t>(0);
  return {.persist = [asked](const std::byte*, size_t) { return *asked + 3; },
          .is_durable = [asked](uint64_t ticket) { return ++*asked > ticket; }};
}

TcpOptions WithTls() { return {.tls = tcp::MakeTestTls()}; }

std::vector<Provider> Providers() {
  using Hostile = HostileFixture<TcpFixture>;
  return SampleAndRest(
      {MakeProvider("tcp"), MakeProvider("flushinglate", FlushingLate()),
       MakeProvider("tls", WithTls()),
       MakeProvider<Hostile>("hostile2", 2, MovingLittle())},
      {MakeProvider("ipv6", TcpOptions{.listen_address = "[::1]:0"}),
       MakeProvider("little", MovingLittle()),
       MakeProvider("flushing", Flushing()),
       MakeProvider<Hostile>("hostile1", 1)});
}

INSTANTIATE_TEST_SUITE_P(Tcp, FabricConformance, testing::ValuesIn(Providers()),
                         [](const auto& info) { return info.param.name; });

}  // namespace
}  // namespace whale::fabric::tcp_conformance_test
