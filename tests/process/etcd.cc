#include "tests/process/etcd.h"

#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "gtest/gtest.h"
#include "tests/process/processes.h"
#include "tests/support/pool_directory.h"

namespace whale::process_test {
namespace {

constexpr size_t kShownEtcdLogBytes = 5000;

// In memory if possible: a busy disk must not cost elections.
std::string MakeEtcdFolder() {
  std::string folder = PoolDirectory() + "/whale-test.XXXXXX";
  if (mkdtemp(folder.data()) != nullptr) return folder;
  folder = "/tmp/whale-test.XXXXXX";
  WHALE_CHECK(mkdtemp(folder.data()) != nullptr);
  return folder;
}

}  // namespace

Etcd::Etcd(std::string tag)
    : tag_(std::move(tag)), folder_(MakeEtcdFolder()), ports_(ReservePorts()) {
  for (size_t i = 0; i < kMembers; ++i) Start(i);
}

Etcd::~Etcd() {
  for (size_t i = 0; i < kMembers; ++i) {
    Kill(i);
    if (!testing::Test::HasFailure()) continue;
    const std::string log = ReadFile(absl::StrCat(folder_, "/m", i, ".log"));
    std::cerr << "--- the end of the log of etcd member " << i << " ---\n"
              << log.substr(log.size() -
                            std::min(log.size(), kShownEtcdLogBytes));
  }
  std::error_code error;
  std::filesystem::remove_all(folder_, error);
}

std::string Etcd::UrlAt(size_t port_offset) const {
  return absl::StrCat("http://127.0.0.1:", ports_.first + port_offset);
}

std::string Etcd::spec() const {
  return absl::StrCat("etcd:", url(0), ",", url(1), ",", url(2));
}

void Etcd::Start(size_t member) {
  std::string all;
  for (size_t i = 0; i < kMembers; ++i) {
    absl::StrAppend(&all, i == 0 ? "" : ",", "m", i, "=", peer_url(i));
  }
  const std::string name = absl::StrCat("m", member);
  const std::string data = absl::StrCat(folder_, "/", name);
  members_.at(member) = StartChild(
      {"etcd", "--name", name, "--data-dir", data, "--listen-client-urls",
       url(member), "--advertise-client-urls", url(member),
       "--listen-peer-urls", peer_url(member), "--initial-advertise-peer-urls",
       peer_url(member), "--initial-cluster", all},
      tag_, data + ".log");
}

}  // namespace whale::process_test
