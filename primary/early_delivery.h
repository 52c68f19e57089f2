// Decides what a primary delivers before its own fence (protocol, section 7).
//
// On persistent memory, the fence takes as long as a delivery, so the two
// overlap. Values may leave early: whoever announces such a record has all of
// it. Metadata may not, because a power loss could take the only copy of the
// value. docs/spec/early_delivery.pml checks this.
#ifndef WHALE_PRIMARY_EARLY_DELIVERY_H_
#define WHALE_PRIMARY_EARLY_DELIVERY_H_

#include <cstddef>

#include "common/ids.h"
#include "common/planted_bug.h"

namespace whale::primary {

struct UnfencedRound {
  Lsn begin;  // the log below it is durable at the primary
  Lsn end;
  Lsn by_value_from;  // see Ordering
};

struct EarlyDelivery {
  size_t backups = 0;  // the first ones of the chain
  Lsn metadata_held_from;
};

// A chain backup that needs metadata gets the whole round after the fence,
// which saves it a second cell and flush.
inline EarlyDelivery PlanEarlyDelivery(const UnfencedRound& round,
                                       size_t mirrors, size_t backups) {
  if (Planted("metadata-before-fence")) return {backups, round.end};
  return {round.by_value_from <= round.begin ? backups : mirrors, round.begin};
}

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_EARLY_DELIVERY_H_
