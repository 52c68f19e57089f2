#include "bench/ycsb/primary_meter.h"

#include <numeric>
#include <set>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "common/address.h"
#include "common/check.h"
#include "control/core/state/spare_syncs.h"
#include "control/store/http_client.h"
#include "logstore/metadata_record.h"

namespace whale::bench::ycsb {
namespace {

// Returns nothing if only the server's own host can reach its HTTP port.
std::optional<std::string> MetricsUrlOf(const proto::ServerEntry& server) {
  absl::StatusOr<HostPort> http = ParseHostPort(server.http_address());
  if (!http.ok()) return std::nullopt;
  // An address in shared memory has no host, and the server is then local.
  const std::string host = ParseHostPort(server.fabric_address())
                               .value_or(HostPort{.host = "127.0.0.1"})
                               .host;
  if (http->host == "0.0.0.0" || http->host == "::") http->host = host;
  if (IsLoopbackHost(http->host) && !IsLoopbackHost(host)) return std::nullopt;
  return "http://" + http->Text() + "/metrics";
}

// Returns one sample for each server that the page covers.
std::vector<double> SamplesOnPage(const std::string& page, const char* name) {
  std::vector<double> samples;
  for (absl::string_view line : absl::StrSplit(page, '\n')) {
    double sample = 0;
    if (absl::ConsumePrefix(&line, name) &&
        absl::SimpleAtod(line.substr(line.rfind(' ') + 1), &sample)) {
      samples.push_back(sample);
    }
  }
  return samples;
}

// Without mirrors, the primary sends on the first hop of the chain. Servers
// count all hops together, and each hop carries the same bytes.
double ChainShareOf(const proto::ShardEntry& shard) {
  const int hops = shard.members_size() - 1;
  return hops > 0 && control::MirrorsInForce(shard) == 0 ? 1.0 / hops : 0;
}

}  // namespace

PrimaryMeter::PrimaryMeter(const proto::ClusterMap& map) {
  std::set<double> shares;
  for (const proto::ShardEntry& shard : map.shards()) {
    shares.insert(ChainShareOf(shard));
  }
  if (shares.size() != 1) return;  // the counters do not tell shards apart
  chain_share_ = *shares.begin();
  for (const proto::ServerEntry& server : map.servers()) {
    if (!server.alive()) continue;
    const std::optional<std::string> url = MetricsUrlOf(server);
    if (!url) return;
    ++pages_[*url];
  }
  before_ = Read();
}

std::optional<std::vector<PrimaryTraffic>> PrimaryMeter::Read() const {
  control::HttpClient http;
  std::vector<PrimaryTraffic> counts;
  for (const auto& [url, servers] : pages_) {
    const auto page = http.Call({.url = url, .timeout = absl::Seconds(2)});
    if (!page.ok()) return std::nullopt;
    bool is_complete = true;
    const auto sum = [&](const char* name) {
      const std::vector<double> samples = SamplesOnPage(page->body, name);
      is_complete &= samples.size() == servers;
      return std::reduce(samples.begin(), samples.end());
    };
    const double sent = sum("whale_delivered_bytes_total") +
                        (sum("whale_delivered_metadata_total") *
                         sizeof(logstore::MetadataRecord)) +
                        (sum("whale_chain_bytes_total") * chain_share_);
    counts.push_back({.written_bytes = static_cast<uint64_t>(
                          sum("whale_written_bytes_total")),
                      .sent_bytes = static_cast<uint64_t>(sent)});
    if (!is_complete) return std::nullopt;
  }
  return counts;
}

std::optional<PrimaryTraffic> PrimaryMeter::Finish() const {
  if (!before_) return std::nullopt;
  const auto after = Read();
  if (!after) return std::nullopt;
  WHALE_CHECK(after->size() == before_->size());
  PrimaryTraffic total;
  for (size_t i = 0; i < after->size(); ++i) {
    const PrimaryTraffic& first = (*before_)[i];
    const PrimaryTraffic& last = (*after)[i];
    // A server that has restarted counts from 0 again.
    if (last.written_bytes < first.written_bytes ||
        last.sent_bytes < first.sent_bytes) {
      return std::nullopt;
    }
    total.written_bytes += last.written_bytes - first.written_bytes;
    total.sent_bytes += last.sent_bytes - first.sent_bytes;
  }
  return total;
}

}  // namespace whale::bench::ycsb
