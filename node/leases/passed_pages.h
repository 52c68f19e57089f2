// Requests for pages of lists and scans that have waited at the read gate.
//
// One confirmation may release hundreds of them. A turn makes only as many
// pages as ListQueue would, so that gets and writes do not wait for them all.
//
// Thread-safety: none.
#ifndef WHALE_NODE_LEASES_PASSED_PAGES_H_
#define WHALE_NODE_LEASES_PASSED_PAGES_H_

#include <cstdint>
#include <deque>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "node/base/runtime.h"
#include "node/clients/answers.h"
#include "proto/scan_page.h"

namespace whale::node {

class PassedPages {
 public:
  // With true it makes the page, and with false it refuses the request.
  using Done = absl::AnyInvocable<void(bool)>;

  // `answers` outlives it.
  explicit PassedPages(const Answers* answers) : answers_(answers) {}

  bool empty() const { return pages_.empty(); }
  void Add(bool is_scan, int64_t now_ns, Done done) {
    pages_.push_back({is_scan, now_ns, std::move(done)});
  }
  // Makes at least one page, since other shards may spend the bytes of every
  // turn. REQUIRES: !empty().
  void ServeTurn(const Runtime& runtime) {
    const Counters& counters = runtime.counters;
    const uint64_t max_keys = counters.scanned_keys + wire::kMaxScanVisits;
    bool goes_on = true;
    while (goes_on) {
      const bool is_scan = pages_.front().is_scan;
      FinishFirst(true);
      goes_on = is_scan && !empty() && counters.scanned_keys < max_keys &&
                !runtime.pages.IsSpent(counters.turns);
    }
  }
  void RefuseAll() {
    while (!empty()) FinishFirst(false);
  }

 private:
  struct Page {
    bool is_scan = false;  // a page of a list takes a whole turn
    int64_t since_ns = 0;
    Done done;
  };

  void FinishFirst(bool may_serve) {
    answers_->CountIfQueuedLong(pages_.front().since_ns);
    Done done = std::move(pages_.front().done);
    pages_.pop_front();
    done(may_serve);
  }

  const Answers* const answers_;
  std::deque<Page> pages_;  // bounded by the clients' credits
};

}  // namespace whale::node

#endif  // WHALE_NODE_LEASES_PASSED_PAGES_H_
