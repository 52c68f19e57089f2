// Decides when a fabric shows messages to its peer before it is told to flush.
//
// If a long batch were shown only at its end, the peer would idle while it is
// written, and the sender would idle while it is read. So it is shown in parts.
// A long message, such as the reply to a bundle of gets, takes as long to
// handle as several short ones, and counts accordingly.
//
// Thread-safety: none.
#ifndef WHALE_FABRIC_DOORBELL_PACE_H_
#define WHALE_FABRIC_DOORBELL_PACE_H_

#include <cstddef>

namespace whale::fabric {

class DoorbellPace {
 public:
  static constexpr size_t kMessagesPerDoorbell = 8;
  static constexpr size_t kBytesPerMessage = 256;

  void OnMessage(size_t length_bytes) {
    messages_ += 1 + length_bytes / kBytesPerMessage;
  }
  void OnDoorbell() { messages_ = 0; }
  bool is_due() const { return messages_ >= kMessagesPerDoorbell; }

 private:
  size_t messages_ = 0;
};

}  // namespace whale::fabric

#endif  // WHALE_FABRIC_DOORBELL_PACE_H_
