// What the C programs of native.py have in common.
#ifndef WHALE_TESTS_SUPPORT_NATIVE_H_
#define WHALE_TESTS_SUPPORT_NATIVE_H_

#include <fcntl.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

enum { kUsPerSecond = 1000000 };

#define REQUIRE(condition, what) \
  ((condition) ? (void)0 : (perror(what), _exit(2)))

// The clock of Python's time.monotonic().
static inline int64_t NowUs(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * kUsPerSecond + now.tv_nsec / 1000;
}

static inline int PollUs(struct pollfd* files, int count, int64_t wait_us) {
  const struct timespec wait = {wait_us / kUsPerSecond,
                                wait_us % kUsPerSecond * 1000};
  return ppoll(files, count, &wait, NULL);
}

// Maps all of a `SharedMemory`, until the process ends.
static inline void* MapShared(const char* path, int64_t* length_bytes) {
  const int file = open(path, O_RDWR);
  REQUIRE(file >= 0, path);
  *length_bytes = lseek(file, 0, SEEK_END);
  void* const memory =
      mmap(NULL, *length_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  REQUIRE(memory != MAP_FAILED, path);
  close(file);
  return memory;
}

#endif  // WHALE_TESTS_SUPPORT_NATIVE_H_
