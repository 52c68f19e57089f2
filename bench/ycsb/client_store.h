// The workload's store on a cluster: one client of the SDK.
//
// Thread-safety: none; one per thread.
#ifndef WHALE_BENCH_YCSB_CLIENT_STORE_H_
#define WHALE_BENCH_YCSB_CLIENT_STORE_H_

#include <memory>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/ycsb/store.h"
#include "whale/client.h"

namespace whale::bench::ycsb {

struct ClientStoreOptions {
  ClientOptions client;
  ReadOptions read;
  WriteOptions write;
  std::string prefix;  // scans return only keys that have it
};

class ClientStore final : public Store {
 public:
  static absl::StatusOr<std::unique_ptr<Store>> Open(
      const ClientStoreOptions& options);

  void Read(std::string_view key, ReadDone done) override;
  void Write(std::string_view key, std::string_view value,
             WriteDone done) override;
  void Scan(std::string_view start, uint64_t count, ScanDone done) override;
  size_t Poll(int64_t wait_ns) override;

 private:
  // The callbacks of the operations in flight. The SDK's callback captures only
  // an index: capturing a callback would allocate for each operation.
  template <typename Done>
  class Callbacks {
   public:
    size_t Add(Done&& done) {
      if (free_.empty()) {
        free_.push_back(all_.size());
        all_.emplace_back();
      }
      const size_t index = free_.back();
      free_.pop_back();
      all_[index] = std::move(done);
      return index;
    }
    Done Take(size_t index) {
      free_.push_back(index);
      return std::move(all_[index]);
    }

   private:
    std::vector<Done> all_;
    std::vector<size_t> free_;
  };

  // One call of the SDK may return fewer than were asked for.
  void ScanMore(std::string start, uint64_t count, std::vector<Record> records,
                ScanDone done);

  ClientStore(const ClientStoreOptions& options, std::unique_ptr<Client> client)
      : options_(options), client_(std::move(client)) {}

  const ClientStoreOptions options_;
  Callbacks<ReadDone> reads_;
  Callbacks<WriteDone> writes_;
  std::unique_ptr<Client> client_;
};

}  // namespace whale::bench::ycsb

#endif  // WHALE_BENCH_YCSB_CLIENT_STORE_H_
