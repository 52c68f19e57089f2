// Whether clients that listed all keys were told of those that were there.
//
// CheckListings looks at listings that came to their end. Each must have every
// key that certainly existed from its beginning to its end: an acknowledged put
// came before, and nothing can have removed the key since. No page may have a
// key that nobody wrote, a deleted one, or a version that had been overwritten
// before the page was asked for. A value in a page must be that of its version.
//
// Thread-safety: pure function.
#ifndef WHALE_SIM_CHECKERS_LISTINGS_H_
#define WHALE_SIM_CHECKERS_LISTINGS_H_

#include "sim/checkers/history.h"

namespace whale::checkers {

Verdict CheckListings(const History& history);

}  // namespace whale::checkers

#endif  // WHALE_SIM_CHECKERS_LISTINGS_H_
