// A client that any number of threads use at the same time.
//
//   auto client = whale::SharedClient::Connect(options);
//   if (!client.ok()) return client.status();
//   // In any thread:
//   auto put = (*client)->Put("key", "value");
//
// It has the blocking calls of whale::Client, and whale/client.h describes
// them. All threads share one connection to each server and one buffer, and
// calls that wait together travel together. Each call has its own timeout, and
// waits for no other call, unless large values fill the buffer. One of the
// waiting threads does the work for all, so a single thread pays no hand-over.
//
// Session reads and WaitReplicated cover the calls of all threads.
//
// Errors, besides those of whale::Client:
//   kCancelled    the client is closed. A write that was under way may have
//                 taken effect
//   kUnavailable  also in the child of a fork, if a shared client was open
#ifndef WHALE_CLIENT_INCLUDE_WHALE_SHARED_CLIENT_H_
#define WHALE_CLIENT_INCLUDE_WHALE_SHARED_CLIENT_H_

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "whale/client.h"

namespace whale {

namespace client {
class Sharing;
}  // namespace client

class SharedClient {
 public:
  static absl::StatusOr<std::unique_ptr<SharedClient>> Connect(
      const ClientOptions& options);
  // Closes the client, and waits until the calls that it has ended have left.
  // No call may begin meanwhile.
  ~SharedClient();

  SharedClient(const SharedClient&) = delete;
  SharedClient& operator=(const SharedClient&) = delete;

  // Closes the connections. Calls that wait and all later ones get kCancelled.
  void Close();

  absl::StatusOr<WriteResult> Write(const Mutation& mutation);
  absl::StatusOr<WriteResult> Put(std::string_view key, std::string_view value,
                                  const WriteOptions& options = {});
  absl::StatusOr<WriteResult> Delete(std::string_view key,
                                     const WriteOptions& options = {});
  absl::StatusOr<WriteResult> CompareAndPut(std::string_view key,
                                            uint64_t expected_version,
                                            std::string_view value,
                                            const WriteOptions& options = {});
  absl::StatusOr<WriteResult> DeleteIf(std::string_view key,
                                       uint64_t expected_version,
                                       const WriteOptions& options = {});
  absl::StatusOr<WriteResult> Increment(std::string_view key, int64_t by = 1,
                                        const WriteOptions& options = {});
  absl::StatusOr<WriteResult> Append(std::string_view key,
                                     std::string_view suffix,
                                     const WriteOptions& options = {});
  absl::StatusOr<WriteResult> SetLifetime(std::string_view key,
                                          absl::Duration lifetime,
                                          const WriteOptions& options = {});
  MultiWriteResult MultiWrite(std::span<const Mutation> mutations);
  absl::StatusOr<BatchResult> Commit(const Batch& batch);
  absl::Status WaitReplicated(absl::Duration timeout);

  absl::Status Register(const Memory& memory);
  absl::Status Unregister(const void* data);
  absl::StatusOr<WriteResult> PutPieces(
      std::string_view key, std::span<const std::string_view> pieces,
      const WriteOptions& options = {});
  absl::StatusOr<WriteResult> CompareAndPutPieces(
      std::string_view key, uint64_t expected_version,
      std::span<const std::string_view> pieces,
      const WriteOptions& options = {});

  absl::StatusOr<HeadResult> Head(std::string_view key,
                                  const ReadOptions& options = {});
  absl::StatusOr<ReadResult> Get(std::string_view key,
                                 const ReadOptions& options = {});
  absl::StatusOr<std::vector<absl::StatusOr<ReadResult>>> MultiGet(
      std::span<const std::string_view> keys, const ReadOptions& options = {});
  absl::StatusOr<Observation> Observe(std::string_view key,
                                      const ReadOptions& options = {});
  absl::StatusOr<ListResult> ListKeys(const ListOptions& options = {});
  absl::StatusOr<ScanResult> Scan(const ScanOptions& options = {});
  absl::StatusOr<ChangesResult> ReadChanges(const ChangesOptions& options);

  // These two ask no server, and fail only as all calls here can.
  absl::StatusOr<bool> SameGroup(std::string_view a, std::string_view b);
  absl::StatusOr<ClusterInfo> cluster();

 private:
  friend class Lock;
  friend class Transaction;
  friend class Watch;
  explicit SharedClient(std::unique_ptr<Client> client);

  std::unique_ptr<client::Sharing> sharing_;
};

}  // namespace whale

#endif  // WHALE_CLIENT_INCLUDE_WHALE_SHARED_CLIENT_H_
