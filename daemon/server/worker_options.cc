#include "daemon/server/worker_options.h"

#include <fcntl.h>

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "common/address.h"
#include "common/file_descriptor.h"
#include "common/input_file.h"
#include "common/replacement_file.h"
#include "common/status_macros.h"
#include "common/workers.h"
#include "daemon/host/processors.h"
#include "pmem/device_dax.h"

namespace whale::daemon {
namespace {

// Adds to the port of an address, if it has one that is not "any".
absl::StatusOr<std::string> WithPortRaised(const std::string& address,
                                           uint32_t by, const char* flag) {
  const auto parsed = ParseHostPort(address, /*least_port=*/0);
  if (!parsed.ok() || parsed->port == 0) return address;
  if (parsed->port + by > UINT16_MAX) {
    return absl::InvalidArgumentError(
        absl::StrCat(flag, " ", address, " leaves no room for the ports of ",
                     by, " more servers above it; choose a smaller one"));
  }
  return HostPort{parsed->host, static_cast<uint16_t>(parsed->port + by)}
      .Text();
}

// The last ones: the first processor often has the network's interrupts.
int ProcessorOf(uint32_t workers, uint32_t worker,
                const std::vector<int>& processors) {
  const size_t free =
      processors.size() > workers ? processors.size() - workers : 0;
  return processors[(free + worker - 1) % processors.size()];
}

std::string WorkersPath(const std::string& dir) { return dir + "/workers"; }

bool IsBlankDeviceDax(const std::string& path) {
  if (!pmem::IsDeviceDax(path)) return false;
  const FileDescriptor file(open(path.c_str(), O_RDWR | O_CLOEXEC));
  const auto device = ExamineMappable(file.get());
  return device.ok() &&
         pmem::IsBlankDevice(file.get(), *device).value_or(false);
}

// The file is written before any pool, so a start that was refused leaves it.
bool IsMadeForWorkers(const std::string& dir) {
  namespace fs = std::filesystem;
  if (!fs::exists(WorkersPath(dir))) return false;
  std::error_code error;
  for (fs::directory_iterator it(dir, error), end; !error && it != end;
       it.increment(error)) {
    if (!it->path().filename().string().starts_with("server-")) continue;
    const fs::path pool = it->path() / kPoolName;
    // A link to an absent device counts, and so does what cannot be examined.
    std::error_code ignored;
    if (fs::symlink_status(pool, ignored).type() != fs::file_type::not_found &&
        !IsBlankDeviceDax(pool)) {
      return true;
    }
  }
  return static_cast<bool>(error);
}

}  // namespace

std::string WorkerDirectory(const std::string& dir, uint32_t server) {
  return absl::StrCat(dir, "/server-", server);
}

absl::StatusOr<uint32_t> ChooseWorkers(const std::string& dir) {
  const std::string path = WorkersPath(dir);
  if (IsMadeForWorkers(dir)) {
    WHALE_ASSIGN_OR_RETURN(const std::string text, ReadText(path));
    uint32_t workers = 0;
    if (absl::SimpleAtoi(text, &workers) && workers >= 1 &&
        workers <= kMaxWorkers) {
      return workers;
    }
    return absl::DataLossError(absl::StrCat(
        path, " should contain a number of workers; write it there again"));
  }
  // The pool of a server that is alone on its host.
  const std::string pool = absl::StrCat(dir, "/", kPoolName);
  if (std::filesystem::exists(pool) && !IsBlankDeviceDax(pool)) return 1;
  return std::min(DefaultWorkers(UsableProcessors()), kMaxWorkers);
}

absl::StatusOr<uint32_t> WorkersToRun(const std::string& dir, uint32_t wanted) {
  const std::string pool = absl::StrCat(dir, "/", kPoolName);
  if (wanted > 1 && !IsMadeForWorkers(dir) && IsBlankDeviceDax(pool)) {
    return absl::FailedPreconditionError(
        absl::StrCat(pool, " is one blank device-dax, but each of ", wanted,
                     " workers needs its own; link them as ", dir,
                     "/server-ID/pool instead (the ids are 101, 102, .. on "
                     "host 1), or give --workers 1"));
  }
  const bool has_single_pool = std::filesystem::exists(pool);
  if (has_single_pool ? wanted == 1 : !IsMadeForWorkers(dir)) {
    return wanted;
  }
  return ChooseWorkers(dir);
}

absl::Status KeepWorkers(const std::string& dir, uint32_t workers) {
  if (!IsMadeForWorkers(dir)) {
    return ReplaceFile(WorkersPath(dir), absl::StrCat(workers, "\n"));
  }
  WHALE_ASSIGN_OR_RETURN(const uint32_t before, ChooseWorkers(dir));
  if (before == workers) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat(dir, " has pools made with --workers ", before, ", not ",
                   workers, "; give that number, or another --dir"));
}

absl::StatusOr<ServerOptions> OptionsOfWorker(
    const ServerOptions& host, uint32_t workers, uint32_t worker,
    const std::vector<int>& processors) {
  if (host.id > kMaxWorkerHosts) {
    return absl::InvalidArgumentError(
        absl::StrCat("--id ", host.id,
                     " with --workers is the number of the host, from 1 "
                     "to ",
                     kMaxWorkerHosts,
                     "; its servers get the ids 101, 102, .. on "
                     "host 1, and so on"));
  }
  ServerOptions options = host;
  options.id = WorkerServer(host.id, worker);
  options.dir = WorkerDirectory(host.dir, options.id);
  options.http_socket = options.dir + "/http.sock";
  options.processor = ProcessorOf(workers, worker, processors);
  options.pool.workers = workers;
  options.fabric.tcp_port =
      static_cast<uint16_t>(host.fabric.tcp_port + worker - 1);
  WHALE_ASSIGN_OR_RETURN(
      options.fabric.listen,
      WithPortRaised(host.fabric.listen, worker - 1, "--fabric-listen"));
  WHALE_ASSIGN_OR_RETURN(
      options.fabric.advertise,
      WithPortRaised(host.fabric.advertise, worker - 1, "--fabric-advertise"));
  WHALE_ASSIGN_OR_RETURN(
      options.fabric.advertise_clients,
      WithPortRaised(host.fabric.advertise_clients, worker - 1,
                     "--fabric-advertise-clients"));
  WHALE_ASSIGN_OR_RETURN(options.fabric.listen_clients,
                         WithPortRaised(host.fabric.listen_clients, worker - 1,
                                        "--fabric-listen-clients"));
  return options;
}

}  // namespace whale::daemon
