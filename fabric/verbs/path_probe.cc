// The test of a new connection's RDMA path.
//
// The handshake travels over TCP, so it says nothing about RDMA packets. The
// caller therefore sends one packet of the full path MTU, and the called end
// replies with another. The caller opens when the reply arrives, and the called
// end when the reply is acknowledged.
#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "common/clock.h"
#include "fabric/verbs/fabric_impl.h"
#include "fabric/verbs/work_id.h"

namespace whale::fabric::verbs {

uint32_t VerbsFabricImpl::PathMtuBytes(const Connection& c) const {
  return std::min(adapter_->mtu_bytes(), c.peer.mtu_bytes);
}

void VerbsFabricImpl::SendPathProbe(Connection& c) {
  c.state = State::kProbing;
  c.begun_ns = BootClock().NowNs();
  MarkSignaled(c, AppendSend(c, SentWork::Kind::kNotice, NoticeKind::kCredits,
                             c.buffers.data(), PathMtuBytes(c)));
  ++c.notices_in_flight;
  RingDoorbell(c);
}

void VerbsFabricImpl::OnPathProbe(Connection& c, const ibv_wc& wc) {
  c.awaits_probe = false;
  if (c.dying) {
    // The called end may have opened, and sent messages before it closed.
    if (c.is_dialed) Opened(c);
    return;
  }
  c.receives.Release(BufferOf(wc.wr_id));
  if (const int error = c.receives.Post(c.pair.get()); error != 0) {
    FailSetup(c, VerbsError("post receive buffers", error));
  } else if (c.is_dialed) {
    Opened(c);
  } else {
    SendPathProbe(c);
  }
}

void VerbsFabricImpl::FailPathProbe(Connection& c, const std::string& what) {
  if (c.dying) return;
  FailSetup(c, absl::UnavailableError(absl::StrCat(
                   "verbs: TCP reaches it, RDMA does not: a packet of ",
                   PathMtuBytes(c), " bytes from ",
                   GidText(adapter_->choice().gid.raw), " to ",
                   GidText(GidOf(c.peer)), " ", what,
                   "; check the switches' MTU and traffic classes (--verbs "
                   "mtu, traffic-class)")));
}

}  // namespace whale::fabric::verbs
