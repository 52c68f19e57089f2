// One screen of `whale top`: the samples of all servers, merged and ranked.
//
// Thread-safety: a plain value.
#ifndef WHALE_TOOLS_TOP_FRAME_H_
#define WHALE_TOOLS_TOP_FRAME_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "proto/load_sample.h"

namespace whale::tools {

struct ServerSample {
  wire::SampleHeader header;
  std::vector<wire::SampleRow> keys;
  std::vector<wire::SampleRow> clients;
  std::vector<wire::SampleRow> slow;
};

struct TopRow {
  wire::SampleRow sample;  // from the server that has counted the most
  uint32_t server = 0;
  uint64_t waited_for = 0;  // of a request: a server; 0: none is named
  // Per second, at all servers.
  double reads = 0;
  double writes = 0;
  double bytes = 0;
  double rank = 0;  // the highest comes first
};

class TopFrame {
 public:
  // REQUIRES: both samples have the same window, which is not empty.
  void Add(uint32_t server, const ServerSample& sample,
           const ServerSample& by_bytes);
  // `why` continues "server 1 ".
  void AddMissing(uint32_t server, std::string why) {
    missing_[server] = std::move(why);
  }
  bool has_samples() const { return !requests_.empty(); }

  // With up to `limit` rows in each table. Text escapes what clients have sent.
  std::string Text(size_t limit) const;
  std::string Json(size_t limit) const;
  // A line for each server without a sample.
  std::string MissingText() const;

 private:
  std::map<uint32_t, double> requests_;  // per second, by server
  std::map<uint32_t, std::string> missing_;
  std::map<uint64_t, TopRow> keys_;     // by hash
  std::map<uint64_t, TopRow> clients_;  // by number
  std::map<uint64_t, TopRow> slow_;     // in the order of Add
  std::map<uint64_t, TopRow> keys_by_bytes_;
  std::map<uint64_t, TopRow> clients_by_bytes_;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_TOP_FRAME_H_
