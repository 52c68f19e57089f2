// Mapped memory can be lost under its user: its file was cut off, its device is
// damaged, or there is no memory for a page of it. The kernel then sends SIGBUS
// to whoever touches it.
//
// A process cannot go on without memory of its own (a pool): the handler names
// the file and the offset on standard error, and the signal ends the process.
// Memory of a peer is only that peer's loss: zeros take the place of the whole
// mapping, and the process goes on. Its users check all they read there anyway.
//
// Thread-safety: safe from any thread.
#ifndef WHALE_COMMON_MEMORY_LOSS_H_
#define WHALE_COMMON_MEMORY_LOSS_H_

#include <cstddef>
#include <cstdint>

namespace whale {

// Says what becomes of the process when this mapping is lost, as long as it
// lives. It must end before the memory is unmapped.
class WatchedMapping {
 public:
  // Takes over SIGBUS, for servers; other programs keep what they have.
  static void TakeSignal();
  // The handler calls `last_words` before the signal ends the process.
  static void BeforeFatalLoss(void (*last_words)());

  WatchedMapping() = default;
  // The process's own, from the file `path`; `cure` ends the message. Both must
  // outlive it. Calls TakeSignal.
  static WatchedMapping Own(const std::byte* base, uint64_t bytes,
                            const char* path, const char* cure);
  // `bytes`: of the whole mapping.
  static WatchedMapping OfPeer(const std::byte* base, uint64_t bytes);
  ~WatchedMapping();
  WatchedMapping(WatchedMapping&& other) noexcept;
  WatchedMapping& operator=(WatchedMapping&& other) noexcept;

 private:
  explicit WatchedMapping(int place) : place_(place) {}

  int place_ = -1;  // none: there are more than kPlaces
};

}  // namespace whale

#endif  // WHALE_COMMON_MEMORY_LOSS_H_
