// whale_copy_floor: the rate of a store with three logs that only copies bytes.
//
// A client and a server each have a core, and poll one ring for each direction.
// A put is copied into the ring and into three logs. The server makes two of
// the logs' copies, and the client's core makes the third, as a backup on that
// core could. A get is copied from a log into the ring, and out of the ring.
// There is no index, checksum, cleaner or system call.
//
// Mapping the logs takes longer than a measurement. So the program stays, and
// replies to each line of its input with a line of operations per second:
//
//   put|get IN_FLIGHT VALUE_BYTES RECORDS MILLISECONDS
//
// CPUs differ in their fastest way to copy. Each way runs for MILLISECONDS, and
// the best rate counts.
#include <sched.h>
#include <sys/mman.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <iostream>
#include <latch>
#include <sstream>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "bench/monotonic.h"
#include "common/units.h"

namespace whale::bench::copy_floor {
namespace {

constexpr uint64_t kLineBytes = 64;
constexpr uint64_t kHeaderAndKeyBytes = 72;
// A long value travels in pieces, so that both cores can work on it at once.
constexpr uint64_t kValueBytesPerPiece = 16 * kKiB;
constexpr uint64_t kRingSlots = 32;
constexpr uint64_t kPrefetchBytes = 2 * kKiB;
constexpr uint64_t kRingBytes = kMiB;
constexpr uint64_t kBufferBytes = 2 * kMaxValueBytes;
// Three such logs do not fit into the cache, as a store's logs would not.
constexpr uint64_t kLogBytes = 128 * kMiB;
constexpr uint64_t kMemoryBytes = 2 * kRingBytes + kBufferBytes + 3 * kLogBytes;
static_assert(kRingSlots * RoundUp(kValueBytesPerPiece + kHeaderAndKeyBytes,
                                   kLineBytes) <=
              kRingBytes);

enum class Way : uint8_t { kMemcpy, kPrefetching, kNonTemporal };

struct Job {
  bool is_put = false;
  uint64_t in_flight = 0;
  uint64_t records = 0;  // among which gets choose
  uint64_t pieces = 0;   // of one record
  uint64_t piece_bytes = 0;
  int64_t duration_ns = 0;
};

// A place in the stream of pieces. It counts, because dividing would take a
// noticeable part of a small operation's time.
struct Position {
  void Advance(const Job& job) {
    ++number;
    if (++piece < job.pieces) return;
    piece = 0;
    ++operation;
  }

  uint64_t number = 0;  // among all pieces
  uint64_t operation = 0;
  uint64_t piece = 0;  // within the operation
};

// Copies a piece without its first word, which tells a ring's reader that the
// piece is complete. REQUIRES: `bytes` is a positive multiple of kLineBytes.
template <Way kWay>
void CopyPiece(char* to, const char* from, uint64_t bytes) {
  constexpr uint64_t kSkipped = sizeof(uint64_t);
  if constexpr (kWay == Way::kMemcpy) {
    std::memcpy(to + kSkipped, from + kSkipped, bytes - kSkipped);
  } else {
    for (uint64_t at = kLineBytes; at < bytes; at += kLineBytes) {
      __builtin_prefetch(from + at + kPrefetchBytes, 0, 1);
      __builtin_prefetch(to + at + kPrefetchBytes, 0, 1);
      std::memcpy(to + at, from + at, kLineBytes);
    }
    // The reader polls the first line, so an earlier write would fetch it
    // twice.
    std::memcpy(to + kSkipped, from + kSkipped, kLineBytes - kSkipped);
  }
}

// One thread writes it and one reads it. The client limits the pieces in flight
// to kRingSlots, so no slot is overwritten before it was read.
class Ring {
 public:
  Ring(char* memory, uint64_t slot_bytes)
      : memory_(memory), slot_bytes_(slot_bytes) {
    std::memset(memory, 0, kRingSlots * slot_bytes);
  }

  char* Slot(uint64_t number) const {
    return memory_ + number % kRingSlots * slot_bytes_;
  }
  void Publish(uint64_t number) const {
    Mark(number).store(number + 1, std::memory_order_release);
  }
  bool Has(uint64_t number) const {
    return Mark(number).load(std::memory_order_acquire) == number + 1;
  }

 private:
  std::atomic_ref<uint64_t> Mark(uint64_t number) const {
    return std::atomic_ref(*reinterpret_cast<uint64_t*>(Slot(number)));
  }

  char* memory_;
  uint64_t slot_bytes_;
};

template <Way kWay>
class Log {
 public:
  explicit Log(char* memory) : memory_(memory) {}

  void Append(const char* piece, uint64_t bytes) {
    if (end_ + bytes > kLogBytes) end_ = 0;
    char* const to = memory_ + end_;
    end_ += bytes;
#ifdef __SSE2__
    if constexpr (kWay == Way::kNonTemporal) {
      for (uint64_t at = 0; at < bytes; at += sizeof(__m128i)) {
        _mm_stream_si128(
            reinterpret_cast<__m128i*>(to + at),
            _mm_load_si128(reinterpret_cast<const __m128i*>(piece + at)));
      }
      return;
    }
#endif
    CopyPiece<kWay>(to, piece, bytes);
    // A short copy ends before the CPU's own prefetcher has seen its direction.
    if (bytes >= kPrefetchBytes) return;
    uint64_t at = 0;
    do {
      __builtin_prefetch(to + kPrefetchBytes + at);
      at += kLineBytes;
    } while (at < bytes);
  }

  // Non-temporal stores could otherwise become visible after the reply.
  static void Fence() {
#ifdef __SSE2__
    if constexpr (kWay == Way::kNonTemporal) _mm_sfence();
#endif
  }

  // Each operation reads a record that is far from the previous one.
  const char* PieceToRead(const Job& job, const Position& at) const {
    const uint64_t scattered = at.operation * 0x9e3779b97f4a7c15 >> 32;
    const uint64_t record = scattered * job.records >> 32;
    return memory_ + (record * job.pieces + at.piece) * job.piece_bytes;
  }

 private:
  char* memory_;
  uint64_t end_ = 0;
};

// The threads take what they poll by value, so that they share only the rings.
template <Way kWay>
void Serve(const Job job, const Ring requests, const Ring replies, char* logs,
           const std::stop_token& stop) {
  Log<kWay> first(logs), second(logs + kLogBytes);
  constexpr uint64_t kLookahead = 4;
  Position ahead;
  while (ahead.number < kLookahead) ahead.Advance(job);
  for (Position at;; at.Advance(job), ahead.Advance(job)) {
    while (!requests.Has(at.number)) {
      if (stop.stop_requested()) return;
    }
    // With fewer requests in flight, a server could not know the later ones.
    if (job.in_flight > kLookahead) {
      __builtin_prefetch(requests.Slot(at.number + 2));
      if (!job.is_put) __builtin_prefetch(first.PieceToRead(job, ahead));
    }
    if (job.is_put) {
      first.Append(requests.Slot(at.number), job.piece_bytes);
      second.Append(requests.Slot(at.number), job.piece_bytes);
      Log<kWay>::Fence();
    } else {
      CopyPiece<kWay>(replies.Slot(at.number), first.PieceToRead(job, at),
                      job.piece_bytes);
    }
    replies.Publish(at.number);
  }
}

// Returns operations per second.
template <Way kWay>
double Request(const Job job, const Ring requests, const Ring replies,
               char* buffer, Log<kWay> third) {
  // The server would run out of requests during a longer stretch of appends.
  constexpr uint64_t kMaxAppendsAhead = 8;
  constexpr uint64_t kPollsPerClock = 256;
  const uint64_t bytes = job.piece_bytes;
  Position sent, logged, done;
  const int64_t start_ns = MonotonicNs();
  for (uint64_t polls = 1;; ++polls) {
    for (; sent.number - done.number < kRingSlots &&
           sent.operation - done.operation < job.in_flight;
         sent.Advance(job)) {
      if (job.is_put) {
        CopyPiece<kWay>(requests.Slot(sent.number), buffer + sent.piece * bytes,
                        bytes);
      }
      requests.Publish(sent.number);
    }
    for (;
         job.is_put &&
         logged.number < std::min(sent.number, done.number + kMaxAppendsAhead);
         logged.Advance(job)) {
      third.Append(buffer + logged.piece * bytes, bytes);
    }
    for (const uint64_t end = job.is_put ? logged.number : sent.number;
         done.number < end && replies.Has(done.number); done.Advance(job)) {
      if (job.is_put) continue;
      CopyPiece<kWay>(buffer + done.piece * bytes, replies.Slot(done.number),
                      bytes);
    }
    // On a busy machine, the server may not run at all within the duration.
    if (polls % kPollsPerClock != 0 || done.operation == 0) continue;
    const int64_t elapsed_ns = MonotonicNs() - start_ns;
    if (elapsed_ns >= job.duration_ns) {
      return 1e9 * static_cast<double>(done.number) /
             static_cast<double>(job.pieces * elapsed_ns);
    }
  }
}

// REQUIRES: `cpu` is one of AllowedCpus().
void PinTo(int cpu) {
  cpu_set_t only;
  CPU_ZERO(&only);
  CPU_SET(cpu, &only);
  if (sched_setaffinity(0, sizeof(only), &only) == 0) return;
  std::perror("whale_copy_floor: sched_setaffinity");
  std::quick_exit(2);
}

std::vector<int> AllowedCpus() {
  std::vector<int> cpus;
  cpu_set_t allowed;
  if (sched_getaffinity(0, sizeof(allowed), &allowed) != 0) return cpus;
  for (int cpu = 0; cpu < CPU_SETSIZE; ++cpu) {
    if (CPU_ISSET(cpu, &allowed)) cpus.push_back(cpu);
  }
  return cpus;
}

template <Way kWay>
double Measure(const Job& job, char* memory, int server_cpu) {
  const Ring requests(memory, job.piece_bytes);
  const Ring replies(memory + kRingBytes, job.piece_bytes);
  char* const buffer = memory + 2 * kRingBytes;
  char* const logs = buffer + kBufferBytes;
  std::latch is_pinned(1);
  const std::jthread server([&](const std::stop_token& stop) {
    PinTo(server_cpu);
    is_pinned.count_down();
    Serve<kWay>(job, requests, replies, logs, stop);
  });
  is_pinned.wait();
  return Request(job, requests, replies, buffer,
                 Log<kWay>(logs + 2 * kLogBytes));
}

double BestRate(const Job& job, char* memory, int server_cpu) {
  double best = Measure<Way::kMemcpy>(job, memory, server_cpu);
  best = std::max(best, Measure<Way::kPrefetching>(job, memory, server_cpu));
#ifdef __SSE2__
  // Only logs are written in this way, and its fence outweighs a short copy.
  if (job.is_put && job.piece_bytes > kKiB) {
    best = std::max(best, Measure<Way::kNonTemporal>(job, memory, server_cpu));
  }
#endif
  return best;
}

// Returns false if the line is no job, or the job does not fit into the memory.
bool Parse(const std::string& line, Job* job) {
  std::istringstream words(line);
  std::string operation;
  uint64_t value_bytes = 0;
  int32_t duration_ms = 0;
  words >> operation >> job->in_flight >> value_bytes >> job->records >>
      duration_ms;
  if (!words || (operation != "put" && operation != "get") ||
      job->in_flight == 0 || value_bytes == 0 || value_bytes > kMaxValueBytes ||
      job->records == 0 || duration_ms <= 0) {
    return false;
  }
  job->is_put = operation == "put";
  job->pieces = (value_bytes + kValueBytesPerPiece - 1) / kValueBytesPerPiece;
  job->piece_bytes =
      RoundUp((value_bytes + kHeaderAndKeyBytes) / job->pieces, kLineBytes);
  job->duration_ns = int64_t{duration_ms} * 1'000'000;
  return job->records <= kLogBytes / (job->pieces * job->piece_bytes);
}

int Fail(const std::string& why) {
  std::cerr << "whale_copy_floor: " << why << "\n";
  return 2;
}

int Main() {
  const std::vector<int> cpus = AllowedCpus();
  if (cpus.size() < 2) return Fail("it needs two cores; allow it a second one");
  PinTo(cpus[0]);
  void* const memory = mmap(nullptr, kMemoryBytes, PROT_READ | PROT_WRITE,
                            MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return Fail("no memory is free for the logs");
  madvise(memory, kMemoryBytes, MADV_HUGEPAGE);  // small pages work, too
  std::memset(memory, 1, kMemoryBytes);
  for (std::string line; std::getline(std::cin, line);) {
    Job job;
    if (!Parse(line, &job)) {
      return Fail("\"" + line +
                  "\" is no job; write put|get IN_FLIGHT VALUE_BYTES RECORDS "
                  "MILLISECONDS, with positive numbers, values of at most 4 "
                  "MiB, and records of at most 128 MiB in all");
    }
    std::cout << BestRate(job, static_cast<char*>(memory), cpus[1]) << '\n'
              << std::flush;
  }
  return 0;
}

}  // namespace
}  // namespace whale::bench::copy_floor

int main() { return whale::bench::copy_floor::Main(); }
