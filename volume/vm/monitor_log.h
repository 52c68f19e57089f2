// Learns from QEMU's trace whether an operator has paused the guest.
//
// A `stop` that arrives during a checkpoint finds the guest stopped, so it has
// no effect and no event. Only the trace shows it.
//
// Thread-safety: none.
#ifndef WHALE_VOLUME_VM_MONITOR_LOG_H_
#define WHALE_VOLUME_VM_MONITOR_LOG_H_

#include <array>
#include <string>
#include <string_view>

namespace whale::vm {

// The id of Whale's own commands.
inline constexpr std::string_view kOwnCommandId = "whale-vm";

class MonitorLog {
 public:
  // The events that Take needs.
  static constexpr std::array<const char*, 4> kTraceEvents = {
      "monitor_qmp_cmd_in_band", "qmp_enter_stop", "qmp_enter_cont",
      "handle_hmp_command"};

  // Takes any piece of the log. Returns the lines that are of other events.
  std::string Take(std::string_view text);
  // The guest runs, so earlier commands do not count any more.
  void Forget() { wants_pause_ = false; }

  // The operator's last word was `stop`, not `cont`.
  bool wants_pause() const { return wants_pause_; }

 private:
  bool TakeLine(std::string_view line);

  std::string rest_;
  bool is_own_command_ = false;
  bool wants_pause_ = false;
};

}  // namespace whale::vm

#endif  // WHALE_VOLUME_VM_MONITOR_LOG_H_
