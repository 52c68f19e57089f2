// Turns the SDK's arguments into operations of the core, and the core's results
// into those of the SDK.
//
// Thread-safety: functions without state. Ownership: an operation refers to the
// bytes of the arguments.
#ifndef WHALE_CLIENT_SDK_CONVERSIONS_H_
#define WHALE_CLIENT_SDK_CONVERSIONS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/base/batch_request.h"
#include "client/core/core.h"
#include "common/hash_range.h"
#include "whale/client.h"

namespace whale::client {

// Returns why the members of the mutation contradict each other, or null. The
// core checks its options and sizes.
const char* ContradictionIn(const Mutation& mutation);
// Leaves out the pieces. REQUIRES: the mutation has no contradiction.
Operation MakeWrite(const Mutation& mutation);
ReadLevel ReadLevelOf(Consistency consistency);
Operation MakeGet(std::string_view key, const ReadOptions& options);
Operation MakeList(const ListOptions& options);
BatchRequest MakeBatch(const Batch& batch);

absl::StatusOr<WriteResult> ToWriteResult(OperationResult&& result);
absl::StatusOr<ReadResult> ToReadResult(OperationResult&& result);
absl::StatusOr<HeadResult> ToHeadResult(const OperationResult& result);
// `cursor` and `counts`: as in CursorAfterPage.
absl::StatusOr<ListResult> ToListResult(const OperationResult& listed_page,
                                        std::string_view cursor,
                                        const ShardCounts& counts);
absl::StatusOr<Observation> ToObservation(std::string key,
                                          OperationResult&& result);
// `offsets`: those of the BatchRequest.
absl::StatusOr<BatchResult> ToBatchResult(std::vector<uint64_t> offsets,
                                          OperationResult&& result);

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_CONVERSIONS_H_
