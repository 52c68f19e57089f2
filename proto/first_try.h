// The marks of conditional requests whose loss makes others' edits wait less
// (primary/edit_holds.h).
#ifndef WHALE_PROTO_FIRST_TRY_H_
#define WHALE_PROTO_FIRST_TRY_H_

#include <cstdint>

namespace whale::wire {

// In Request::flags of kCompareAndPut, kDeleteIf and kBatch: it repeats no lost
// request, so its hold is short. In a kGet, this bit is kSessionRead.
inline constexpr uint8_t kFirstTry = 4;
// In Request::flags of a kBatch: it neither begins nor ends the hold of a key
// that it only reads. Only a starving batch has no such mark
// (client/base/conflict_history.h). In a kPut, this bit is kTypedValue.
inline constexpr uint8_t kSparesWriters = 8;

}  // namespace whale::wire

#endif  // WHALE_PROTO_FIRST_TRY_H_
