// Reads keys of one group at one moment, and joins the pages of that snapshot.
//
// Thread-safety: as the store.
#ifndef WHALE_GATEWAY_STORE_SNAPSHOT_VALUES_H_
#define WHALE_GATEWAY_STORE_SNAPSHOT_VALUES_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/base/snapshot_reader.h"
#include "gateway/store/store.h"

namespace whale::gateway {

// `names`: as in proto/snapshot.h. `admit(bytes)` runs for each page: for the
// first with the length of the whole snapshot, and then with 0. If it returns
// false, the error is kCancelled. `done` gets one part with all bytes, or an
// error as client::TakePart does.
template <typename Admit, typename Done>
void ReadSnapshotValues(ClusterStore* store, std::string_view names,
                        uint64_t max_value_bytes, Admit admit, Done done) {
  using Result = absl::StatusOr<client::SnapshotPart>;
  store->Snapshot(
      {.names = names, .max_value_bytes = max_value_bytes},
      [admit = std::move(admit), done = std::move(done), is_first = true,
       joined = std::string()](const Result& part) mutable {
        if (!part.ok()) {
          done(Result(AsReadFailure(part.status())));
          return false;
        }
        const uint64_t bytes = part->bytes.size() + part->rest_bytes;
        if (!admit(is_first ? bytes : 0)) {
          done(Result(absl::CancelledError()));
          return false;
        }
        if (std::exchange(is_first, false) && part->rest_bytes == 0) {
          done(part);
          return false;
        }
        joined.reserve(joined.size() + bytes);
        joined.append(part->bytes);
        if (part->rest_bytes > 0) return true;
        done(Result(client::SnapshotPart{joined, 0, part->watermark}));
        return false;
      });
}

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STORE_SNAPSHOT_VALUES_H_
