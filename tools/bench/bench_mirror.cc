// whale bench mirror: what it costs to mirror transactions on persistent
// memory, by method and shape.
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "bench/mirror/results.h"
#include "bench/mirror/transactions.h"
#include "bench/mirror/volume_mirroring.h"
#include "bench/mirror/writer_end.h"
#include "common/clock.h"
#include "common/status_macros.h"
#include "common/units.h"
#include "daemon/base/signals.h"
#include "daemon/base/version.h"
#include "daemon/host/host.h"
#include "tools/base/output.h"
#include "tools/bench/mirror_link.h"
#include "tools/dev/cluster.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/program.h"
#include "whale/volume.h"

namespace whale::tools {
namespace {

namespace mirror = bench::mirror;

struct MirrorFlags {
  std::vector<std::string> methods = {"none", "sm-rc", "sm-ob", "sm-dd",
                                      "volume"};
  std::vector<uint32_t> epochs = {1, 2, 4, 8, 16, 32, 64};
  std::vector<uint32_t> stores = {1, 2, 4, 8};
  uint64_t transactions = 200;
  std::string listen;
  std::string connect;
  bool json = false;
  bool quiet = false;
  ClusterFlags cluster;
  const Options* options = nullptr;

  bool Wants(std::string_view method) const {
    return std::ranges::find(methods, method) != methods.end();
  }
  MirrorLinkOptions link() const {
    const bool is_local = listen.empty() && connect.empty();
    return {.fabric = cluster.fabric != "auto" ? cluster.fabric
                      : is_local               ? "shm"
                                               : "tcp",
            .verbs = cluster.verbs,
            .allow_plaintext = cluster.security.allow_plaintext};
  }
};

bool MirrorIsInterrupted() {
  return daemon::AsksToStop(daemon::WaitForSignal(absl::ZeroDuration()));
}

class MirrorBenchmark {
 public:
  explicit MirrorBenchmark(const MirrorFlags& flags) : flags_(flags) {}
  ~MirrorBenchmark() {
    if (volume_ == nullptr) return;
    const std::string name = volume_->info().name;
    volume_.reset();
    if (dev_ != nullptr) return;
    const absl::Status status = Volume::Delete(client_, name);
    if (status.ok()) return;
    PrintNote(absl::StrCat("whale: volume ", name, " is left: ",
                           status.message(), "; run whale volume delete"));
  }

  absl::StatusOr<mirror::Results> Run() {
    results_ = {.fabric = flags_.link().fabric,
                .commit = daemon::Commit(),
                .host = daemon::HostText(),
                .transactions = flags_.transactions};
    // First, because a cluster's processes are forked.
    if (flags_.Wants("volume")) WHALE_RETURN_IF_ERROR(OpenVolume());
    WHALE_RETURN_IF_ERROR(ConnectEnds());
    mirror::Transactions transactions(machine_->memory.data(),
                                      &machine_->domain, &clock_);
    for (const uint32_t stores : flags_.stores) {
      if (!flags_.quiet) {
        PrintNote(absl::StrCat("bench mirror: epochs of ", stores, " stores"));
      }
      for (const uint32_t epochs : flags_.epochs) {
        WHALE_RETURN_IF_ERROR(MeasureShape({epochs, stores}, &transactions));
      }
    }
    return results_;
  }

 private:
  absl::Status OpenVolume() {
    ClusterFlags cluster = flags_.cluster;
    if (!flags_.options->Given("cluster")) {
      DevOptions dev;
      dev.cluster.shard_count = 1;
      dev.server.pool.pool_bytes = 256 * kMiB;
      dev.server.fabric.name = flags_.link().fabric;
      dev.server.fabric.verbs = cluster.verbs;
      dev.allow_plaintext = cluster.security.allow_plaintext;
      dev.redis_port = 0;
      ChooseFreePort(&dev);
      WHALE_ASSIGN_OR_RETURN(
          dev_, DevCluster::Start(dev, MirrorIsInterrupted, PrintNote));
      cluster.cluster = {dev_->coordinator()};
    }
    WHALE_ASSIGN_OR_RETURN(client_, ClientOptionsOf(cluster));
    const std::string name = absl::StrCat("bench-mirror-", getpid(), "-",
                                          absl::ToUnixMicros(absl::Now()));
    auto volume =
        Volume::Open(client_, {.name = name, .bytes = mirror::kRingBytes});
    if (!volume.ok()) return WithCure(volume.status());
    volume_ = *std::move(volume);
    results_.notes.push_back(
        dev_ != nullptr
            ? "The volume has three replicas on this machine; the others have "
              "one copy."
            : absl::StrCat("The volume is in the cluster at ",
                           absl::StrJoin(cluster.cluster, ","), "."));
    return absl::OkStatus();
  }

  absl::Status ConnectEnds() {
    WHALE_ASSIGN_OR_RETURN(machine_, MirrorMachine::Open(flags_.link(), ""));
    std::string address = flags_.connect;
    if (address.empty()) {
      WHALE_ASSIGN_OR_RETURN(mirror_, MirrorThread::Start(flags_.link(), ""));
      address = mirror_->address();
    }
    writer_ = std::make_unique<mirror::WriterEnd>(machine_->fabric.get(),
                                                  machine_->memory.memory(),
                                                  [this] { return Idle(); });
    WHALE_RETURN_IF_ERROR(writer_->Connect(address));
    results_.notes.insert(
        results_.notes.end(),
        {absl::StrCat("Remote flush of sm-rc: ",
                      std::string(FlushMethodName(writer_->flush_method())),
                      "."),
         "NICs do not have the ordering fence of sm-ob. Here the mirror's CPU "
         "stands in: it gets a message per epoch.",
         "sm-dd is durable and ordered only if the mirror's NIC writes past "
         "the caches (DDIO off)."});
    return absl::OkStatus();
  }

  absl::Status Idle() {
    constexpr uint64_t kTurnsPerLookAtSignals = 10'000;
    if (++idle_turns_ % kTurnsPerLookAtSignals == 0 && MirrorIsInterrupted()) {
      return absl::CancelledError("interrupted");
    }
    std::this_thread::yield();  // the mirror may need this CPU
    return absl::OkStatus();
  }

  absl::Status MeasureShape(mirror::Shape shape,
                            mirror::Transactions* transactions) {
    mirror::VolumeMirroring<Volume> by_volume(volume_.get());
    for (const std::string& method : flags_.methods) {
      if (MirrorIsInterrupted()) return absl::CancelledError("interrupted");
      writer_->set_order(method == "sm-rc"   ? mirror::Order::kRemoteCommit
                         : method == "sm-ob" ? mirror::Order::kOrderingCpu
                                             : mirror::Order::kDirect);
      mirror::Mirroring* mirroring = writer_.get();
      if (method == "none") mirroring = nullptr;
      if (method == "volume") mirroring = &by_volume;
      WHALE_ASSIGN_OR_RETURN(
          const mirror::Cost cost,
          transactions->Measure(shape, flags_.transactions, mirroring));
      results_.points.push_back({method, shape, cost});
      // Or the fold would take the next method's CPU.
      if (method == "volume") WHALE_RETURN_IF_ERROR(volume_->Fold());
    }
    return absl::OkStatus();
  }

  const MirrorFlags& flags_;
  BootClock clock_;
  std::unique_ptr<DevCluster> dev_;
  ClientOptions client_;
  std::unique_ptr<Volume> volume_;
  std::unique_ptr<MirrorThread> mirror_;
  std::unique_ptr<MirrorMachine> machine_;
  std::unique_ptr<mirror::WriterEnd> writer_;
  uint64_t idle_turns_ = 0;
  mirror::Results results_;
};

absl::Status CheckMirrorFlags(const MirrorFlags& flags) {
  const std::string fabric = flags.link().fabric;
  if (fabric != "shm" && fabric != "tcp" && fabric != "verbs") {
    return absl::InvalidArgumentError(
        "--fabric must be shm, tcp or verbs; for the simulator, run "
        "whale_sim_mirror of a build directory");
  }
  const int ends = !flags.listen.empty() + !flags.connect.empty();
  if (ends > (fabric == "shm" ? 0 : 1)) {
    return absl::InvalidArgumentError(
        "give --listen on one machine and --connect on the other, with "
        "--fabric tcp or verbs");
  }
  bool are_known = !flags.methods.empty();
  for (const std::string& method : flags.methods) {
    are_known = are_known && MirrorFlags().Wants(method) &&
                std::ranges::count(flags.methods, method) == 1;
  }
  if (are_known) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("--methods takes each of these at most once: ",
                   absl::StrJoin(MirrorFlags().methods, ", ")));
}

absl::Status RunMirrorBenchmark(const MirrorFlags& flags) {
  WHALE_RETURN_IF_ERROR(CheckMirrorFlags(flags));
  daemon::BlockSignals();
  if (flags.listen.empty()) {
    WHALE_ASSIGN_OR_RETURN(const mirror::Results results,
                           MirrorBenchmark(flags).Run());
    Print(flags.json ? ResultsJson(results) : ResultsText(results));
    return absl::OkStatus();
  }
  WHALE_ASSIGN_OR_RETURN(const auto end,
                         MirrorThread::Start(flags.link(), flags.listen));
  Print(absl::StrCat("listening at ", end->address(), "; Ctrl-C ends it\n"));
  // Program says what is wrong with standard output.
  if (!FlushOutput().ok()) return absl::OkStatus();
  while (!daemon::AsksToStop(daemon::WaitForSignal(absl::InfiniteDuration()))) {
  }
  return absl::OkStatus();
}

void AddCountsFlag(Options* options, const std::string& name,
                   std::vector<uint32_t>* counts, const std::string& help,
                   uint32_t max) {
  options->Add(name, "N[,..]", absl::StrJoin(*counts, ","),
               absl::StrCat(help, ", 1 to ", max),
               [counts, max](std::string_view text) -> absl::Status {
                 counts->clear();
                 for (const std::string& word : ParseList(text)) {
                   WHALE_ASSIGN_OR_RETURN(const uint64_t count,
                                          ParseCount(word, 1, max));
                   counts->push_back(static_cast<uint32_t>(count));
                 }
                 return counts->empty() ? ParseCount(text, 1, max).status()
                                        : absl::OkStatus();
               });
}

}  // namespace

void RegisterBenchMirror(Program& program) {
  Command& command = program.Add(
      "bench mirror",
      "Measures ways to mirror transactions on persistent memory",
      "A transaction has epochs of 64-byte stores, with a fence after each. "
      "The methods are those of Tavakkol et al. 2018, and a volume:\n"
      "  none    no copy\n"
      "  sm-rc   waits for a remote flush at each fence\n"
      "  sm-ob   the mirror orders the epochs; waits once\n"
      "  sm-dd   relies on the order of one connection; waits once\n"
      "  volume  one transaction of a volume; waits once\n"
      "Runs both ends on this machine, or one with --listen and the other with "
      "--connect. The memory is ordinary memory. Without --cluster, a cluster "
      "for the volume is started here. /usr/share/whale/bench/report plots the "
      "JSON.");
  auto flags = std::make_shared<MirrorFlags>();
  Options& options = command.options;
  flags->options = &options;
  options.AddList("methods", &flags->methods, "which to measure");
  AddCountsFlag(&options, "epochs", &flags->epochs, "epochs of a transaction",
                mirror::kMaxEpochs);
  AddCountsFlag(&options, "stores", &flags->stores, "stores of an epoch",
                mirror::kMaxStores);
  options.AddCount("transactions", &flags->transactions,
                   "transactions per method and shape", 1, 1'000'000);
  options.AddAddress("listen", &flags->listen,
                     "be the mirror, without TLS; port 0: any free port",
                     /*least_port=*/0);
  options.AddAddress("connect", &flags->connect,
                     "address of the process with --listen");
  options.AddFlag("json", &flags->json, "print JSON");
  options.AddFlag("quiet", &flags->quiet, "no progress lines");
  AddClusterFlags(&options, &flags->cluster);
  options.UnneededIf(
      {"methods", "epochs", "stores", "transactions", "json", "cluster"},
      "with --listen, this is the end that does not measure",
      [flags] { return !flags->listen.empty(); });
  command.run = [flags] {
    const absl::Status status = RunMirrorBenchmark(*flags);
    return status.ok() ? kExitOk : PrintError(status);
  };
}

}  // namespace whale::tools
