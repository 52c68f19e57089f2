#include "gateway/server/peer_watch.h"

#include <poll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/clock.h"

namespace whale::gateway {

PeerWatch::PeerWatch(std::unique_ptr<fabric::tcp::TlsContext> tls, Facts* facts,
                     std::function<void()> on_loss)
    : tls_(std::move(tls)),
      facts_(facts),
      on_loss_(std::move(on_loss)),
      stop_(eventfd(0, EFD_CLOEXEC)) {
  for (const HostPort& listed : facts_->sentinel.options.peers) {
    links_.emplace_back(listed, tls_.get(), facts_->sentinel.secret);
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
    int64_t due_ns = holds_view_until_ns_;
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
    if (has_loss_ || clock.NowNs() >= holds_view_until_ns_)
      holds_view_until_ns_ = INT64_MAX;
    if (holds_view_until_ns_ == INT64_MAX) PublishView();
    if (std::exchange(has_loss_, false)) on_loss_();
  }
}

void PeerWatch::Advance(PeerLink& link, int64_t now_ns, bool has_event) {
  const std::string earlier_trouble = link.trouble();
  const auto serves = [&link] {
    return link.peer().report.is_ready &&
           link.peer().silent_since_ns == INT64_MAX;
  };
  const bool has_served = serves();
  link.Advance(now_ns, has_event);
  has_loss_ |= has_served && !serves();
  if (!has_served && serves()) {
    // After a quick restart, the others' last reports may lack the clients
    // that have just left this peer, and the hash could send them back.
    constexpr int64_t kRoundOfQuestionsNs = 100'000'000;
    for (PeerLink& other : links_) other.AskNow();
    holds_view_until_ns_ =
        std::min(holds_view_until_ns_, now_ns + kRoundOfQuestionsNs);
  }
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
    view.awaits_clients |= link.awaits_clients();
    if (view.own_ip.empty() && !IsLoopbackHost(link.own_ip())) {
      view.own_ip = link.own_ip();
    }
  }
  facts_->sentinel.set_view(std::move(view));
}

}  // namespace whale::gateway
