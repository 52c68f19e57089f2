// The settings of clients and cluster that the JSON of `whale bench ycsb`
// records.
#ifndef WHALE_TOOLS_BENCH_YCSB_SETTINGS_H_
#define WHALE_TOOLS_BENCH_YCSB_SETTINGS_H_

#include <string>

#include "proto/control.pb.h"
#include "tools/options/cluster_flags.h"
#include "whale/client.h"

namespace whale::tools {

// Returns a JSON object with the members "store", "client" and "cluster".
std::string YcsbSettingsJson(const ClusterFlags& flags, const ReadOptions& read,
                             const WriteOptions& write,
                             const proto::ClusterStatus& status);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_BENCH_YCSB_SETTINGS_H_
