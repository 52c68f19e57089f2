// Times the operations of two volumes, and plain puts of the same bytes, for
// bench/tables/volumes.py.
//
//   whale_volume_costs HOST:PORT
//
// It replies to each line {"trial": NAME, "times": N} with their microseconds.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "whale/volume.h"

namespace whale::bench {
namespace {

constexpr uint64_t kLineBytes = 64;
constexpr uint64_t kLines = 16;
constexpr uint64_t kSmallBytes = 16 << 20;
constexpr uint64_t kPutBytes = 256 << 10;

void Must(const absl::Status& status) {
  if (status.ok()) return;
  std::cerr << status << "\n";
  std::exit(2);
}

template <typename T>
T Must(absl::StatusOr<T> result) {
  Must(result.status());
  return *std::move(result);
}

double TimeOf(absl::FunctionRef<void()> run) {
  const auto start = std::chrono::steady_clock::now();
  run();
  return std::chrono::duration<double, std::micro>(
             std::chrono::steady_clock::now() - start)
      .count();
}

class Costs {
 public:
  explicit Costs(const char* coordinator)
      : options_{.coordinators = {coordinator}, .timeout = absl::Seconds(60)},
        client_(Must(Client::Connect(options_))) {
    Fill("small", kSmallBytes);
    Fill("large", 10 * kSmallBytes);
  }

  void Serve() {
    // Each returns the microseconds that count.
    const std::map<std::string, std::function<double()>> trials = {
        {"open small", [&] { return TimeOfOpen("small"); }},
        {"open large", [&] { return TimeOfOpen("large"); }},
        {"commit lines small", [&] { return CommitLines(Held("small")); }},
        {"commit lines large", [&] { return CommitLines(Held("large")); }},
        {"put lines", [&] { return PutLines(); }},
        {"commit all",
         [&] { return CommitAll(Held("small"), /*with_fold=*/false); }},
        {"fold all",
         [&] { return CommitAll(Held("small"), /*with_fold=*/true); }},
        {"put all", [&] { return PutAll(); }}};
    for (std::string line; std::getline(std::cin, line);) {
      const auto request = nlohmann::json::parse(line);
      std::vector<double> times(request.at("times").get<size_t>());
      std::generate(times.begin(), times.end(),
                    trials.at(request.at("trial").get<std::string>()));
      std::cout << nlohmann::json(times) << '\n' << std::flush;
    }
  }

 private:
  void Fill(const char* name, uint64_t bytes) {
    const auto read = [](uint64_t, std::span<char> buffer) {
      std::fill(buffer.begin(), buffer.end(), 'x');
      return absl::OkStatus();
    };
    Must(Volume::Import(
        options_,
        {.name = name, .bytes = bytes, .read = read, .replace = true}));
  }
  std::unique_ptr<Volume> Open(const char* name) {
    return Must(Volume::Open(options_, {.name = name}));
  }

  double TimeOfOpen(const char* name) {
    held_.erase(name);
    return TimeOf([&] { Open(name); });
  }
  Volume& Held(const char* name) {
    std::unique_ptr<Volume>& volume = held_[name];
    if (!volume) volume = Open(name);
    return *volume;
  }

  // The lines lie in 16 pages that spread over the volume.
  double CommitLines(Volume& volume) {
    const uint64_t shift =
        ++turn_ % (Volume::kPageBytes / kLineBytes) * kLineBytes;
    return TimeOf([&] {
      for (uint64_t line = 0; line < kLines; ++line) {
        Must(volume.Write(line * volume.size() / kLines + shift,
                          Bytes(kLineBytes)));
      }
      Must(volume.Wait(Must(volume.Commit())));
    });
  }
  double PutLines() {
    const std::string key = absl::StrCat("lines", ++turn_ % 4096);
    return TimeOf([&] { Must(client_->Put(key, Bytes(kLines * kLineBytes))); });
  }
  double CommitAll(Volume& volume, bool with_fold) {
    Must(volume.Fold());
    const double time = TimeOf([&] {
      Must(volume.Write(0, bytes_));
      Must(volume.Wait(Must(volume.Commit())));
      if (with_fold) Must(volume.Fold());
    });
    Must(volume.Fold());
    return time;
  }
  double PutAll() {
    return TimeOf([&] {
      for (uint64_t at = 0; at < bytes_.size(); at += kPutBytes) {
        client_->PutAsync(
            absl::StrCat("part", at),
            std::string_view(bytes_).substr(at, kPutBytes), {},
            [](const absl::StatusOr<WriteResult>& put) { Must(put.status()); });
        client_->Poll();
      }
      while (client_->in_flight() > 0) client_->Poll(absl::Seconds(1));
    });
  }
  std::string_view Bytes(uint64_t count) const {
    return std::string_view(bytes_).substr(0, count);
  }

  const ClientOptions options_;
  const std::unique_ptr<Client> client_;
  const std::string bytes_ = std::string(kSmallBytes, 'y');
  std::map<std::string, std::unique_ptr<Volume>> held_;
  uint64_t turn_ = 0;
};

}  // namespace
}  // namespace whale::bench

int main(int argc, char** argv) {
  if (argc != 2 || argv[1][0] == '-') {
    std::cerr << "usage: whale_volume_costs HOST:PORT\n";
    return 2;
  }
  whale::bench::Costs(argv[1]).Serve();
  return 0;
}
