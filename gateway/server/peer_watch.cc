#include "gateway/server/peer_watch.h"

#include <poll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/clock.h"

namespace whale::gateway {

PeerWatch::PeerWatch(std::unique_ptr<fabric::tcp::TlsContext> tls, Facts* facts)
    : tls_(std::move(tls)), facts_(facts), stop_(eventfd(0, EFD_CLOEXEC)) {
  for (const HostPort& listed : facts_->sentinel.options.peers) {
    links_.emplace_back(listed, tls_.get());
  }
  PublishView();
  thread_ = std::thread([this] { Run(); });
}

PeerWatch::~PeerWatch() {
  eventfd_write(stop_.get(), 1);
  thread_.join();
}

void PeerWatch::Run() {
  constexpr int64_t kMillisecondNs = 1'000'000;
  BootClock clock;
  while (true) {
    std::vector<pollfd> sources = {{.fd = stop_.get(), .events = POLLIN}};
    int64_t due_ns = INT64_MAX;
    for (const PeerLink& link : links_) {
      sources.push_back(link.awaited());
      due_ns = std::min(due_ns, link.due_ns());
    }
    const int64_t wait_ms = (due_ns - clock.NowNs()) / kMillisecondNs + 1;
    poll(sources.data(), sources.size(),
         static_cast<int>(std::clamp<int64_t>(wait_ms, 0, INT32_MAX)));
    if (sources[0].revents != 0) return;
    for (size_t i = 0; i < links_.size(); ++i) {
      Advance(links_[i], clock.NowNs(), sources[i + 1].revents != 0);
    }
    PublishView();
  }
}

void PeerWatch::Advance(PeerLink& link, int64_t now_ns, bool has_event) {
  const std::string earlier_trouble = link.trouble();
  link.Advance(now_ns, has_event);
  // All hosts may have the same list, with their own address in it.
  if (link.peer().report.id == facts_->sentinel.id) link.Retire();
  if (link.trouble() == earlier_trouble) return;
  const std::string name = link.peer().listed.Text();
  if (link.trouble().empty()) {
    logged_.erase(name);
    facts_->log(Severity::kInfo, "a peer replies", name);
  } else if (logged_[name].size() < kMaxLoggedCauses &&
             logged_[name].insert(link.trouble()).second) {
    facts_->log(Severity::kWarning, "a peer does not report",
                absl::StrCat(name, ": ", link.trouble(),
                             "; if that gateway runs, Sentinel clients may get "
                             "different masters. Check --sentinel-peers, --tls "
                             "and the network"));
  }
}

void PeerWatch::PublishView() {
  PeerView view;
  for (const PeerLink& link : links_) {
    view.peers.push_back(link.peer());
    if (view.own_ip.empty() && !IsLoopbackHost(link.own_ip())) {
      view.own_ip = link.own_ip();
    }
  }
  facts_->sentinel.set_view(std::move(view));
}

}  // namespace whale::gateway
