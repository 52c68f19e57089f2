// The columns of the crossing test: what happens to a cluster while all rows
// (row.h) read and write.
//
// To add one, write a function in events.cc and name it in the table there. It
// is then crossed with all rows, and paired with all events.
//
// Thread-safety: none.
#ifndef WHALE_SIM_CROSSING_EVENTS_H_
#define WHALE_SIM_CROSSING_EVENTS_H_

#include <functional>
#include <span>

#include "sim/crossing/admin.h"
#include "sim/crossing/stage.h"

namespace whale::sim::crossing {

struct Scene {
  Stage& stage;
  Admin& admin;
  // The second event of a pair, or nothing. An event calls it once, at the
  // moment when the cluster is most vulnerable. It may heal the cluster.
  std::function<void()> meanwhile = [] {};
  // Another event is under way, or comes in `meanwhile`.
  bool overlaps = false;
};

struct Event {
  const char* name;
  void (*run)(const Scene& scene);
};

std::span<const Event> Events();

// For scenarios that choose their own events.
void Failover(const Scene& scene);
// Lets the server in, and starts it.
void AddNewServer(Stage& stage, Admin& admin, uint32_t id);

}  // namespace whale::sim::crossing

#endif  // WHALE_SIM_CROSSING_EVENTS_H_
