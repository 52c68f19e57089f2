#include "bench/replication/processes.h"

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "bench/hosts/members.h"
#include "bench/replication/coordinator.h"
#include "bench/replication/mailbox.h"
#include "bench/replication/methods.h"
#include "common/status_macros.h"

namespace whale::bench::replication {
namespace {

class Processes {
 public:
  Processes(const Case& config, Site site,
            const volatile std::sig_atomic_t* stop)
      : config_(config),
        site_(std::move(site)),
        stop_(stop),
        system_(*FindMethod(config.method)),
        places_(AllPlaces(config, system_.has_receivers)),
        addresses_(places_.size()),
        hardware_(config.replicas) {}

  ~Processes() {
    members_.reset();
    std::error_code ignored;
    if (site_.directory.empty()) return;
    std::filesystem::remove_all(site_.directory, ignored);
  }

  absl::Status Start(const std::vector<std::string>& settings) {
    std::error_code ignored;
    std::string name = std::filesystem::temp_directory_path(ignored) /
                       "whale-replication.XXXXXX";
    if (mkdtemp(name.data()) == nullptr) {
      return absl::ResourceExhaustedError(absl::StrCat(
          "cannot create ", name, ": ", std::strerror(errno), "; set TMPDIR"));
    }
    site_.directory = name;
    for (uint32_t process = 0; process <= config_.replicas; ++process) {
      WHALE_RETURN_IF_ERROR(StartProcess(process, settings));
    }
    for (uint32_t group = 0;
         system_.has_coordinators && group < config_.workers; ++group) {
      coordinators_.emplace_back(
          config_, group,
          [this](uint32_t node, const Letter& letter) { Post(node, letter); },
          clock_.NowNs());
    }
    return absl::OkStatus();
  }

  absl::StatusOr<ProcessResult> Await() {
    while (!result_) {
      members_->Wait(Coordinator::kTickNs / 1'000'000);
      if (*stop_ != 0) return absl::CancelledError("interrupted");
      for (uint32_t process = 0; process < members_->size(); ++process) {
        const absl::Status status = TakeLetters(process);
        if (status.ok()) continue;
        return absl::Status(
            status.code(),
            absl::StrCat(members_->where(process), status.message()));
      }
      for (Coordinator& coordinator : coordinators_) {
        coordinator.OnTick(clock_.NowNs());
      }
    }
    return ProcessResult{*result_, hardware_};
  }

 private:
  absl::Status StartProcess(uint32_t process,
                            std::vector<std::string> settings) {
    if (site_.hosts.empty()) {
      return members_->Fork([&](LineStream* parent) {
        RunHostProcess(config_, site_, process, parent);
      });
    }
    settings.push_back(absl::StrCat(process));
    return members_->Launch(site_.launcher, site_.hosts[process],
                            {{kMemberFlag}, std::move(settings)},
                            [this] { return *stop_ != 0; });
  }

  void Post(uint32_t node, const Letter& letter) {
    members_->stream(ProcessOf(config_, places_[node]))
        .Send(Envelope{node, letter}.ToLine());
  }

  absl::Status TakeLetters(uint32_t process) {
    LineStream& stream = members_->stream(process);
    while (const auto line = stream.Receive(/*wait_ms=*/0)) {
      const Envelope envelope = Envelope::FromLine(*line);
      WHALE_RETURN_IF_ERROR(TakeLetter(envelope.node, envelope.letter));
    }
    if (!stream.has_ended()) return absl::OkStatus();
    return absl::AbortedError("a process of the case has ended");
  }

  absl::Status TakeLetter(uint32_t node, const Letter& letter) {
    if (node >= places_.size() || (letter.kind == Letter::Kind::kResult &&
                                   letter.bytes.size() != sizeof(Result))) {
      return absl::AbortedError(
          "its program differs; install the same build on all hosts");
    }
    switch (letter.kind) {
      case Letter::Kind::kFailure:
        return absl::AbortedError(letter.bytes);
      case Letter::Kind::kUnsupported:
        return absl::UnimplementedError(letter.bytes);
      case Letter::Kind::kHardware:
        hardware_[places_[node].host] = letter.bytes;
        break;
      case Letter::Kind::kResult:
        std::memcpy(static_cast<void*>(&result_.emplace()), letter.bytes.data(),
                    sizeof(Result));
        break;
      case Letter::Kind::kAddresses:
        addresses_[node] = letter.bytes;
        if (++known_addresses_ < places_.size()) break;
        for (uint32_t to = 0; to < places_.size(); ++to) {
          Post(to, {Letter::Kind::kAddresses, absl::StrJoin(addresses_, "\n")});
        }
        break;
      default:
        coordinators_[places_[node].group].OnLetter(letter, clock_.NowNs());
    }
    return absl::OkStatus();
  }

  const Case& config_;
  Site site_;
  const volatile std::sig_atomic_t* const stop_;
  const System system_;
  const std::vector<Place> places_;
  BootClock clock_;
  std::optional<Members> members_{std::in_place};
  std::vector<std::string> addresses_;
  std::vector<std::string> hardware_;
  size_t known_addresses_ = 0;
  std::deque<Coordinator> coordinators_;
  std::optional<Result> result_;
};

}  // namespace

absl::StatusOr<ProcessResult> RunOnProcesses(
    const Case& config, const Site& site,
    const std::vector<std::string>& settings,
    const volatile std::sig_atomic_t* stop) {
  Processes processes(config, site, stop);
  WHALE_RETURN_IF_ERROR(processes.Start(settings));
  return processes.Await();
}

}  // namespace whale::bench::replication
