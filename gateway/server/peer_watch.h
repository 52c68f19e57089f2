// Keeps the sentinel's view of its peers up to date, on a thread of its own.
//
// Thread-safety: none is needed. Ownership: the facts outlive the watch.
#ifndef WHALE_GATEWAY_SERVER_PEER_WATCH_H_
#define WHALE_GATEWAY_SERVER_PEER_WATCH_H_

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>

#include "common/file_descriptor.h"
#include "fabric/tcp/tls.h"
#include "gateway/server/peer_link.h"
#include "gateway/state/facts.h"

namespace whale::gateway {

class PeerWatch {
 public:
  // `tls`: null for plaintext. `on_loss` runs on the thread when a peer has
  // stopped being ready.
  PeerWatch(std::unique_ptr<fabric::tcp::TlsContext> tls, Facts* facts,
            std::function<void()> on_loss);
  ~PeerWatch();

 private:
  static constexpr size_t kMaxLoggedCauses = 8;

  void Run();
  void Advance(PeerLink& link, int64_t now_ns, bool has_event);
  void PublishView();

  const std::unique_ptr<fabric::tcp::TlsContext> tls_;
  Facts* const facts_;
  const std::function<void()> on_loss_;
  const FileDescriptor stop_;  // eventfd
  std::deque<PeerLink> links_;
  // By peer, since its last reply. The causes of one outage may alternate.
  std::map<std::string, std::set<std::string>> logged_;
  int64_t holds_view_until_ns_ = INT64_MAX;  // INT64_MAX: it does not
  bool has_loss_ = false;                    // that the view does not show yet
  std::thread thread_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SERVER_PEER_WATCH_H_
