// Measures how much a time service slews this machine's clock, against
// CLOCK_MONOTONIC_RAW. adjtimex would tell, but sandboxes of services forbid
// it.
//
// Thread-safety: none.
#ifndef WHALE_COMMON_SLEW_METER_H_
#define WHALE_COMMON_SLEW_METER_H_

#include <cstdint>

namespace whale {

class SlewMeter {
 public:
  // Reads the clocks. Call it regularly: the result takes two intervals of at
  // least a second.
  void Sample();
  void OnReading(int64_t boot_ns, int64_t raw_ns);

  // How much faster CLOCK_BOOTTIME runs, in millionths.
  int32_t ppm() const { return ppm_; }

 private:
  int64_t boot_ns_ = 0;
  int64_t raw_ns_ = 0;  // 0: there was no reading
  int32_t last_interval_ppm_ = 0;
  int32_t ppm_ = 0;
};

}  // namespace whale

#endif  // WHALE_COMMON_SLEW_METER_H_
