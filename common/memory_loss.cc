#include "common/memory_loss.h"

#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstring>
#include <mutex>
#include <type_traits>
#include <utility>
#include <vector>

namespace whale {
namespace {

// Used only through std::atomic_ref. With the constructor of std::atomic, clang
// would write all 8 MiB of the table at each start.
struct Place {
  uintptr_t base;  // set last; 0: free
  uint64_t bytes;
  const char* path;  // null: a peer's
  const char* cure;
};
static_assert(std::is_trivially_default_constructible_v<Place>);
// Several mappings for each of the most connections that there may be. Pages of
// the table are taken as they are used.
constexpr int kPlaces = 1 << 18;
Place places[kPlaces];
std::atomic<int> used_places{0};  // the rest was never used
std::atomic<void (*)()> before_fatal_loss{nullptr};

struct FreePlaces {
  std::mutex mutex;
  std::vector<int> places;  // guarded by mutex
};
// Never destroyed: mappings may outlive other static objects.
FreePlaces& Free() {
  static auto* const free = new FreePlaces;
  return *free;
}

// For the handler, where nothing may be allocated.
void Say(const char* text) {
  [[maybe_unused]] const ssize_t n =
      write(STDERR_FILENO, text, std::strlen(text));
}

void SayNumber(uint64_t number) {
  char digits[21];
  char* at = digits + sizeof(digits) - 1;
  *at = 0;
  do {
    *--at = static_cast<char>('0' + number % 10);
    number /= 10;
  } while (number != 0);
  Say(at);
}

bool PutZeros(uintptr_t base, uint64_t bytes) {
  return mmap(reinterpret_cast<void*>(base), bytes, PROT_READ | PROT_WRITE,
              MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED | MAP_NORESERVE, -1,
              0) != MAP_FAILED;
}

// Returns true if the access may be tried again.
bool OnLoss(uintptr_t address) {
  const int used = used_places.load();
  for (int i = 0; i < used; ++i) {
    const uintptr_t base = std::atomic_ref(places[i].base).load();
    const uint64_t bytes = std::atomic_ref(places[i].bytes).load();
    if (base == 0 || address < base || address - base >= bytes) continue;
    const char* const path = std::atomic_ref(places[i].path).load();
    if (path == nullptr) return PutZeros(base, bytes);
    alarm(5);  // ends the process even if nobody reads standard error
    Say("whale: the memory under ");
    Say(path);
    Say(" cannot be used at offset ");
    SayNumber(address - base);
    Say(" (SIGBUS: damaged, or the file was cut off)");
    Say(std::atomic_ref(places[i].cure).load());
    Say("\n");
    return false;
  }
  return false;
}

void OnSignal(int signal_number, siginfo_t* info, void* /*context*/) {
  const int saved_errno = errno;
  if (!OnLoss(reinterpret_cast<uintptr_t>(info->si_addr))) {
    if (const auto last_words = before_fatal_loss.load()) last_words();
    // The access comes again, and ends the process.
    signal(signal_number, SIG_DFL);
    if (info->si_code <= 0) raise(signal_number);  // it was sent
  }
  errno = saved_errno;
}

int TakePlace(const std::byte* base, uint64_t bytes, const char* path,
              const char* cure) {
  FreePlaces& free = Free();
  const std::lock_guard lock(free.mutex);
  int place = used_places.load();
  if (!free.places.empty()) {
    place = free.places.back();
    free.places.pop_back();
  } else if (place == kPlaces) {
    return -1;
  } else {
    ++used_places;
  }
  std::atomic_ref(places[place].bytes) = bytes;
  std::atomic_ref(places[place].path) = path;
  std::atomic_ref(places[place].cure) = cure;
  std::atomic_ref(places[place].base) = reinterpret_cast<uintptr_t>(base);
  return place;
}

}  // namespace

void WatchedMapping::TakeSignal() {
  [[maybe_unused]] static const bool taken = [] {
    struct sigaction action = {};
    action.sa_sigaction = OnSignal;
    action.sa_flags = SA_SIGINFO;
    return sigaction(SIGBUS, &action, nullptr) == 0;
  }();
}

void WatchedMapping::BeforeFatalLoss(void (*last_words)()) {
  before_fatal_loss = last_words;
}

WatchedMapping WatchedMapping::Own(const std::byte* base, uint64_t bytes,
                                   const char* path, const char* cure) {
  TakeSignal();
  return WatchedMapping(TakePlace(base, bytes, path, cure));
}

WatchedMapping WatchedMapping::OfPeer(const std::byte* base, uint64_t bytes) {
  return WatchedMapping(TakePlace(base, bytes, nullptr, nullptr));
}

WatchedMapping::~WatchedMapping() {
  if (place_ < 0) return;
  std::atomic_ref(places[place_].base) = 0;
  FreePlaces& free = Free();
  const std::lock_guard lock(free.mutex);
  free.places.push_back(place_);
}

WatchedMapping::WatchedMapping(WatchedMapping&& other) noexcept
    : place_(std::exchange(other.place_, -1)) {}

WatchedMapping& WatchedMapping::operator=(WatchedMapping&& other) noexcept {
  std::swap(place_, other.place_);
  return *this;
}

}  // namespace whale
