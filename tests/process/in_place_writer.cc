// Writes a volume from a memfd without a copy, and changes the memory after
// each transaction. The writer and the next one must read what was
// acknowledged.
//
//   in_place_writer COORDINATOR
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstddef>
#include <cstdint>
#include <iostream>
#include <span>
#include <string>

#include "common/file_descriptor.h"
#include "common/prng.h"
#include "common/status_macros.h"
#include "whale/volume.h"

namespace whale::process_test {
namespace {

constexpr uint64_t kPages = 512;
constexpr uint64_t kPageBytes = Volume::kPageBytes;
constexpr uint64_t kBytes = kPages * kPageBytes;

absl::Status Compare(Volume& volume, const std::string& image) {
  std::string bytes(kBytes, '?');
  WHALE_RETURN_IF_ERROR(volume.Read(0, bytes));
  return bytes == image ? absl::OkStatus()
                        : absl::DataLossError("the volume has other bytes");
}

// Mixes pages in place with short copied writes.
absl::Status WriteTransaction(Volume& volume, std::span<char> memory,
                              Prng& random, std::string* image) {
  for (uint64_t offset = 0; offset < kBytes; offset += kPageBytes) {
    if (random.Chance(0.5)) continue;
    WHALE_RETURN_IF_ERROR(
        volume.WriteInPlace(offset, {&memory[offset], kPageBytes}));
    image->replace(offset, kPageBytes, &memory[offset], kPageBytes);
    WHALE_RETURN_IF_ERROR(volume.Write(offset + 7, "copy"));
    image->replace(offset + 7, 4, "copy");
  }
  WHALE_ASSIGN_OR_RETURN(const uint64_t number, volume.Commit());
  return volume.Wait(number);
}

absl::Status Run(const ClientOptions& client) {
  const FileDescriptor fd(memfd_create("in-place", MFD_ALLOW_SEALING));
  if (ftruncate(fd.get(), kMemoryHeaderBytes + kBytes) != 0 ||
      fcntl(fd.get(), F_ADD_SEALS, F_SEAL_SHRINK) != 0) {
    return absl::InternalError("no memfd");
  }
  void* const data = mmap(nullptr, kBytes, PROT_READ | PROT_WRITE, MAP_SHARED,
                          fd.get(), kMemoryHeaderBytes);
  if (data == MAP_FAILED) return absl::InternalError("no mapping");
  const std::span memory(static_cast<char*>(data), kBytes);

  const VolumeOptions options{.name = "in-place", .bytes = kBytes};
  WHALE_ASSIGN_OR_RETURN(auto volume, Volume::Open(client, options));
  // The servers only read it, so it need not be writable when it is registered.
  mprotect(data, kBytes, PROT_READ);
  WHALE_RETURN_IF_ERROR(
      volume->Register({data, kBytes, fd.get(), kMemoryHeaderBytes}));
  mprotect(data, kBytes, PROT_READ | PROT_WRITE);
  if (!absl::IsInvalidArgument(volume->WriteInPlace(0, "not registered"))) {
    return absl::InternalError("unregistered memory was taken");
  }
  Prng random(1);
  std::string image(kBytes, '\0');
  const auto scramble = [&] {
    for (size_t i = 0; i < kBytes; i += 509)
      memory[i] = static_cast<char>(random.Next());
  };
  scramble();
  for (int transaction = 0; transaction < 4; ++transaction) {
    WHALE_RETURN_IF_ERROR(WriteTransaction(*volume, memory, random, &image));
    scramble();
    if (transaction == 1) WHALE_RETURN_IF_ERROR(volume->Fold());
    if (transaction != 3) WHALE_RETURN_IF_ERROR(Compare(*volume, image));
  }
  volume = nullptr;
  WHALE_ASSIGN_OR_RETURN(volume, Volume::Open(client, options));
  return Compare(*volume, image);
}

}  // namespace
}  // namespace whale::process_test

int main(int argc, char** argv) {
  if (argc != 2) return 64;
  const absl::Status status = whale::process_test::Run(
      {.coordinators = {argv[1]}, .timeout = absl::Seconds(60)});
  std::cout << status << "\n";
  return status.ok() ? 0 : 1;
}
