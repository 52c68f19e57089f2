// What `whale volume serve` and its nbdkit plugin know of each other.
//
// The plugin gets `settings=PATH` of a Handover, whose shared page is a
// PluginState. It writes its errors to standard error, and ends nbdkit with
// exit code 0, kPluginFailed or kPluginReplaced.
#ifndef WHALE_VOLUME_NBD_PLUGIN_H_
#define WHALE_VOLUME_NBD_PLUGIN_H_

#include <atomic>
#include <cstdint>

namespace whale::volume::nbd {

inline constexpr char kPluginFile[] = "nbdkit-whale-plugin.so";
// The volume did not open, or writes may be lost.
inline constexpr int kPluginFailed = 2;
inline constexpr int kPluginReplaced = 3;
inline constexpr int kPluginOutage = 4;  // it could not open the volume

struct PluginState {
  // These two are set before nbdkit starts.
  bool writes_through;  // a write is acknowledged once it has committed
  // Clients are to reconnect to the successor, so they must get no error.
  bool exits_when_fenced;
  // Of the volume; 0 until it is open.
  std::atomic<uint64_t> size_bytes;
  // Asks the plugin to flush and exit, also if clients are connected.
  std::atomic<bool> must_stop;
};

}  // namespace whale::volume::nbd

#endif  // WHALE_VOLUME_NBD_PLUGIN_H_
