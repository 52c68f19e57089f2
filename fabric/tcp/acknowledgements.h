// Tells from the kernel's state of a socket whether the peer's kernel still
// acknowledges; see Fabric::UnacknowledgedNs and WaitsForLink.
//
// Thread-safety: none.
#ifndef WHALE_FABRIC_TCP_ACKNOWLEDGEMENTS_H_
#define WHALE_FABRIC_TCP_ACKNOWLEDGEMENTS_H_

#include <cstdint>

namespace whale::fabric::tcp {

class Acknowledgements {
 public:
  // Always for the same socket. Returns 0 if the kernel does not tell.
  static int64_t RoundTripNs(int socket);
  // See Fabric::QuietNs.
  int64_t QuietNs(int socket, bool is_in_frame);
  int64_t UnacknowledgedNs(int socket);
  bool WaitsForLink(int socket);
  // Returns for how long calls have seen the same gap in either direction: a
  // packet is missing, and later ones have arrived. -1: there is none.
  int64_t GapNs(int socket);

 private:
  // Grows with what is acknowledged. The time of the last ACK is not enough: a
  // peer that receives nothing still sends ACKs with its retransmissions.
  uint64_t progress_ = 0;
  int64_t progress_at_ns_ = 0;
  uint64_t bytes_acked_ = 0;      // at the last call of WaitsForLink
  uint64_t bytes_received_ = 0;   // at the last call of QuietNs
  uint64_t gap_at_ = UINT64_MAX;  // bytes before it
  int64_t gap_since_ns_ = 0;
};

}  // namespace whale::fabric::tcp

#endif  // WHALE_FABRIC_TCP_ACKNOWLEDGEMENTS_H_
