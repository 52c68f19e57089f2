// How far a program has taken the changes of its watch.
//
// The follower runs ahead of that, since its results wait in a queue. And a
// program may have handled only a part of the last result.
//
// Thread-safety: none.
#ifndef WHALE_CLIENT_READERS_BOOKMARK_H_
#define WHALE_CLIENT_READERS_BOOKMARK_H_

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "client/readers/watch_position.h"

namespace whale::client {

// The way of the follower through one result.
struct Trail {
  std::vector<FeedPlace> before = {};  // of all feeds
  size_t feed = 0;
  std::vector<FeedPlace> after_change = {};  // of that feed, for each change
};

class Bookmark {
 public:
  void Begin(WatchPosition position) { position_ = std::move(position); }
  // The program has got a result. `after`: the places that follow it.
  void Pass(Trail trail, std::vector<FeedPlace> after) {
    trail_ = std::move(trail);
    position_.feeds = std::move(after);
  }

  // As Watch::position.
  std::string Text(size_t unhandled) const {
    const size_t changes = trail_.after_change.size();
    if (position_.feeds.empty()) return "";
    if (unhandled == 0 || changes == 0) return PositionText(position_);
    // Without the child of a split at which the result ends: the parent's
    // changes of its keys must come first.
    WatchPosition inside = position_;
    inside.feeds = trail_.before;
    if (unhandled < changes) {
      inside.feeds[trail_.feed] = trail_.after_change[changes - unhandled - 1];
    }
    return PositionText(inside);
  }

 private:
  WatchPosition position_;
  Trail trail_;  // of the last result
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_READERS_BOOKMARK_H_
