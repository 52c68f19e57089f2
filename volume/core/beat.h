// The beat of a volume: the key by which a writer with --standby shows that it
// lives. All beats have one size, so a full pool takes them.
#ifndef WHALE_VOLUME_CORE_BEAT_H_
#define WHALE_VOLUME_CORE_BEAT_H_

#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>

namespace whale::volume {

enum class BeatState : uint64_t {
  kRunning = 1,
  kReleased = 2,  // the writer has stopped, and a standby is to continue
  kFinished = 3,  // the work is done, and standbys are to exit
};

struct Beat {
  uint64_t owner = 0;
  uint64_t replaces = 0;  // the head's owner when this one claimed the beat
  uint64_t counter = 0;
  BeatState state = BeatState::kRunning;

  bool operator==(const Beat&) const = default;
};
static_assert(sizeof(Beat) == 32);

inline std::string EncodeBeat(const Beat& beat) {
  return {reinterpret_cast<const char*>(&beat), sizeof(beat)};
}

inline std::optional<Beat> DecodeBeat(std::string_view value) {
  Beat beat;
  if (value.size() < sizeof(beat)) return std::nullopt;
  std::memcpy(&beat, value.data(), sizeof(beat));
  return beat;
}

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CORE_BEAT_H_
