// The mark of a conditional request that repeats no lost one.
//
// If it loses, others' edits wait only briefly (primary/edit_holds.h). Retries
// have no mark.
#ifndef WHALE_PROTO_FIRST_TRY_H_
#define WHALE_PROTO_FIRST_TRY_H_

#include <cstdint>

namespace whale::wire {

// In Request::flags of kCompareAndPut, kDeleteIf and kBatch. In a kGet, this
// bit is kSessionRead.
inline constexpr uint8_t kFirstTry = 4;

}  // namespace whale::wire

#endif  // WHALE_PROTO_FIRST_TRY_H_
