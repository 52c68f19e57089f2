// For LD_PRELOAD: makes the process's other clocks seem twice as fast, by
// slowing CLOCK_MONOTONIC_RAW. No timed wait goes by that one.
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
int clock_gettime(clockid_t id, struct timespec* now) {
  const int64_t second_ns = 1000000000;
  if (syscall(SYS_clock_gettime, id, now) != 0) return -1;
  if (id != CLOCK_MONOTONIC_RAW) return 0;
  const int64_t ns = (now->tv_sec * second_ns + now->tv_nsec) / 2;
  now->tv_sec = ns / second_ns;
  now->tv_nsec = ns % second_ns;
  return 0;
}
