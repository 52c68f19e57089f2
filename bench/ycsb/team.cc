#include "bench/ycsb/team.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <thread>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "bench/ycsb/result_text.h"
#include "common/status_macros.h"

namespace whale::bench::ycsb {
namespace {

// Between "all are ready" and the beginning.
constexpr int64_t kHeadStartNs = 5'000'000;
// Words of the conversation, each the beginning of a line.
constexpr char kLoad[] = "load ";      // parent: the target
constexpr char kRun[] = "run ";        // parent: the target
constexpr char kReady[] = "ready ";    // child
constexpr char kStart[] = "start ";    // parent: when, on MonotonicNs
constexpr char kAfter[] = "after ";    // parent: the same as a delay
constexpr char kDone[] = "done ";      // child: operations, failures, an error
constexpr char kResult[] = "result ";  // child: the text of its result
constexpr char kError[] = "error ";    // child: what went wrong

int64_t AwaitStart(LineStream* parent) {
  parent->Send(kReady);
  const std::string line = parent->Receive().value_or("");
  absl::string_view rest = line;
  const bool is_delay = absl::ConsumePrefix(&rest, kAfter);
  int64_t ns = 0;
  if (!absl::SimpleAtoi(absl::StripPrefix(rest, kStart), &ns)) _exit(1);
  return is_delay ? MonotonicNs() + ns : ns;
}

[[noreturn]] void ExitAtEndOf(int input) {
  pollfd end{.fd = input, .events = POLLRDHUP};
  while (poll(&end, 1, -1) <= 0) {
  }
  _exit(0);
}

}  // namespace

void Team::Serve(uint32_t process, LineStream* parent, const Body& body) {
  std::thread(ExitAtEndOf, parent->input()).detach();
  const auto report = [parent](const Progress& progress) {
    parent->Send(absl::StrCat(kDone, progress.operations, " ", progress.failed,
                              " ", progress.error));
    return true;
  };
  while (const auto line = parent->Receive()) {
    absl::string_view target = *line;
    const bool loads = absl::ConsumePrefix(&target, kLoad);
    if (!loads && !absl::ConsumePrefix(&target, kRun)) break;
    const auto result =
        body(process, loads ? Phase::kLoad : Phase::kRun, std::string(target),
             report, [parent] { return AwaitStart(parent); });
    parent->Send(result.ok() ? kResult + ResultToText(*result)
                             : absl::StrCat(kError, result.status().message()));
  }
  _exit(0);
}

absl::StatusOr<std::unique_ptr<Team>> Team::Fork(uint32_t processes,
                                                 const Body& body) {
  std::unique_ptr<Team> team(new Team());
  for (uint32_t i = 0; i < processes; ++i) {
    WHALE_RETURN_IF_ERROR(team->members_.Fork(
        [&](LineStream* parent) { Serve(i, parent, body); }));
  }
  return team;
}

absl::StatusOr<std::unique_ptr<Team>> Team::Launch(
    const Launcher& launcher, const std::vector<Host>& hosts,
    const std::function<Members::Call(uint32_t process)>& call,
    const std::function<bool()>& is_interrupted) {
  std::unique_ptr<Team> team(new Team());
  team->shares_clock_ = false;
  team->is_interrupted_ = is_interrupted;
  // One at a time, because sshd drops logins if more than ten are pending.
  for (uint32_t i = 0; i < hosts.size(); ++i) {
    WHALE_RETURN_IF_ERROR(
        team->members_.Launch(launcher, hosts[i], call(i), is_interrupted));
  }
  return team;
}

void Team::Say(const std::string& line) {
  for (size_t i = 0; i < members_.size(); ++i) members_.stream(i).Send(line);
}

absl::Status Team::Take(const std::string& line, Share* share, Tally* tally) {
  absl::string_view rest = line;
  if (absl::ConsumePrefix(&rest, kError)) return absl::UnavailableError(rest);
  if (line == kReady) {
    ++tally->ready;
    return absl::OkStatus();
  }
  if (absl::ConsumePrefix(&rest, kResult)) {
    WHALE_ASSIGN_OR_RETURN(const PhaseResult result,
                           ResultFromText(std::string(rest)));
    tally->all.phase = result.phase;
    tally->all.Merge(result);
    ++tally->finished;
    return absl::OkStatus();
  }
  const std::vector<std::string> words =
      absl::StrSplit(absl::StripPrefix(rest, kDone), absl::MaxSplits(' ', 2));
  Share now;
  if (words.size() != 3 || !absl::SimpleAtoi(words[0], &now.done) ||
      !absl::SimpleAtoi(words[1], &now.failed)) {
    return absl::InternalError("said " + line);
  }
  Progress& progress = tally->progress;
  const uint64_t more = now.done - std::min(now.done, share->done);
  progress.operations += more;
  const uint64_t failed = now.failed - std::min(now.failed, share->failed);
  progress.recent_operations += more - std::min(more, failed);
  progress.failed += failed;
  if (!words[2].empty()) progress.error = words[2];
  *share = now;
  return absl::OkStatus();
}

absl::Status Team::Listen(Tally* tally) {
  members_.Wait(/*wait_ms=*/200);
  if (is_interrupted_()) return absl::CancelledError("interrupted");
  for (size_t i = 0; i < members_.size(); ++i) {
    LineStream& stream = members_.stream(i);
    while (const auto line = stream.Receive(/*wait_ms=*/0)) {
      const absl::Status status = Take(*line, &tally->shares[i], tally);
      if (status.ok()) continue;
      return {status.code(),
              members_.where(i) +
                  absl::StrReplaceAll(status.message(), {{"\n", " "}})};
    }
    if (stream.has_ended()) {
      return absl::UnavailableError(members_.where(i) +
                                    "a client process died");
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<PhaseResult> Team::Run(
    Phase phase, const std::string& target, uint64_t total,
    const std::function<bool(const Progress&)>& report) {
  Tally tally{.shares = std::vector<Share>(members_.size()),
              .progress = {.phase = phase, .total = total}};
  Say(absl::StrCat(phase == Phase::kLoad ? kLoad : kRun, target));
  while (tally.ready < members_.size()) WHALE_RETURN_IF_ERROR(Listen(&tally));
  const int64_t start_ns = MonotonicNs() + kHeadStartNs;
  Say(shares_clock_ ? absl::StrCat(kStart, start_ns)
                    : absl::StrCat(kAfter, kHeadStartNs));

  Progress& progress = tally.progress;
  // Members report at full seconds, so their figures are there a moment later.
  int64_t reported_ns = start_ns + 100'000'000;
  while (tally.finished < members_.size()) {
    WHALE_RETURN_IF_ERROR(Listen(&tally));
    // The second time, they are ready to close their clients.
    if (tally.ready == 2 * members_.size()) {
      tally.ready = 0;
      Say(absl::StrCat(kAfter, 0));
    }
    const int64_t seconds = (MonotonicNs() - reported_ns) / 1'000'000'000;
    if (seconds < 1) continue;
    progress.recent_ns = seconds * 1'000'000'000;
    progress.elapsed_ns += progress.recent_ns;
    if (!report(progress)) return absl::CancelledError("interrupted");
    progress.recent_operations = 0;
    reported_ns += progress.recent_ns;
  }
  return std::move(tally.all);
}

}  // namespace whale::bench::ycsb
