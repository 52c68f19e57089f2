// whale_deployed_driver: the clients and the floor of bench/publish.py.
#include <sys/prctl.h>

#include <csignal>
#include <iostream>
#include <map>
#include <nlohmann/json.hpp>
#include <string>

#include "bench/deployed/driver/floor.h"
#include "bench/deployed/driver/load.h"
#include "bench/deployed/driver/tls_stream.h"
#include "bench/monotonic.h"
#include "common/status_macros.h"

namespace whale::bench::deployed {
namespace {

using Json = nlohmann::json;

constexpr char kUsage[] =
    R"(The clients and the floor of bench/publish.py, which starts this program.
It replies to each line of JSON on standard input with one line.

  first line  {role: sdk|resp|spread|etcd, port, value_bytes, clients, [access], [token],
               [waits], [servers]}
              {role: floor, access, port, value_bytes, peers, earlier_peers, file}
  each run    {operation: put|get, clients, depth, keys, [first_key], [sequential],
               [rate], [seconds], [operations], [seed]}
)";

void Reply(const Json& reply) {
  std::cout << reply.dump(-1, ' ', true, Json::error_handler_t::replace) << '\n'
            << std::flush;
}

absl::Status RunOnce(const Json& run, Load& load) {
  const Workload workload = {.is_put = run.at("operation") == "put",
                             .clients = run.at("clients"),
                             .first_key = run.value("first_key", uint64_t{0}),
                             .keys = run.at("keys"),
                             .is_sequential = run.value("sequential", false)};
  const Plan plan = {
      .rate = run.value("rate", 0.0),
      .duration_ns = static_cast<int64_t>(run.value("seconds", 0.0) * 1e9),
      .operations = run.value("operations", uint64_t{0}),
      .in_flight = workload.clients * run.at("depth").get<uint32_t>(),
      .seed = run.value("seed", uint64_t{0})};
  const int64_t begin_ns = MonotonicNs();
  WHALE_ASSIGN_OR_RETURN(const Tally tally, load.Run(plan, workload));
  const double seconds = (MonotonicNs() - begin_ns) / 1e9;
  Json histogram = Json::array();
  for (const auto& [bucket, count] : tally.latency_ns.ToSparse().buckets) {
    histogram.push_back({Histogram::BucketMax(bucket), count});
  }
  Reply({{"seconds", seconds},
         {"operations", tally.latency_ns.count()},
         {"errors", tally.errors},
         {"first_error", tally.first_error},
         {"overloaded", tally.overloaded},
         {"histogram_ns", histogram}});
  return absl::OkStatus();
}

absl::Status Drive(const Json& setup, SSL_CTX* tls) {
  const std::map<std::string, decltype(&ConnectSdk)> protocols = {
      {"sdk", ConnectSdk},
      {"resp", ConnectResp},
      {"spread", ConnectSpread},
      {"etcd", ConnectEtcd}};
  const auto protocol = protocols.find(setup.at("role"));
  if (protocol == protocols.end())
    return absl::InvalidArgumentError("unknown role; see --help");
  Endpoint endpoint = {.port = setup.at("port"),
                       .access = setup.value("access", ""),
                       .tls = tls,
                       .token = setup.value("token", ""),
                       .waits = setup.value("waits", false),
                       .servers = setup.value("servers", uint16_t{1})};
  Load load(setup.at("value_bytes").get<size_t>());
  const uint32_t clients = setup.at("clients");
  for (; endpoint.client < clients; ++endpoint.client) {
    WHALE_RETURN_IF_ERROR(load.AddClient(
        [&](const Done& done) { return protocol->second(endpoint, done); }));
  }
  // The default slack would add 50 us to each latency of an open loop.
  prctl(PR_SET_TIMERSLACK, 1);
  Reply("ready");
  for (std::string line; std::getline(std::cin, line);) {
    WHALE_RETURN_IF_ERROR(RunOnce(Json::parse(line), load));
  }
  return absl::OkStatus();
}

absl::Status Main() try {
  std::string line;
  std::getline(std::cin, line);
  const Json setup = Json::parse(line);
  TlsContext tls;
  if (setup.contains("access")) {
    WHALE_ASSIGN_OR_RETURN(tls, LoadTls(setup.at("access")));
  }
  if (setup.at("role") != "floor") return Drive(setup, tls.get());
  return ServeFloor({.port = setup.at("port"),
                     .peers = setup.at("peers"),
                     .earlier_peers = setup.at("earlier_peers"),
                     .file = setup.at("file"),
                     .value = ValueOf(setup.at("value_bytes"))},
                    tls.get(), [] { Reply("ready"); });
} catch (const Json::exception& error) {
  return absl::InvalidArgumentError(std::string(error.what()) + "; see --help");
}

}  // namespace
}  // namespace whale::bench::deployed

int main(int argc, char** argv) {
  if (argc > 1) {
    std::cout << whale::bench::deployed::kUsage;
    return std::string(argv[1]) == "--help" ? 0 : 2;
  }
  std::signal(SIGPIPE, SIG_IGN);
  const absl::Status status = whale::bench::deployed::Main();
  if (status.ok()) return 0;
  std::cerr << status.message() << "\n";
  return 1;
}
