#include "bench/ycsb/client_store.h"

#include "common/status_macros.h"

namespace whale::bench::ycsb {

absl::StatusOr<std::unique_ptr<Store>> ClientStore::Open(
    const ClientStoreOptions& options) {
  WHALE_ASSIGN_OR_RETURN(std::unique_ptr<Client> client,
                         Client::Connect(options.client));
  return std::unique_ptr<Store>(new ClientStore(options, std::move(client)));
}

void ClientStore::Read(std::string_view key, ReadDone done) {
  const size_t index = reads_.Add(std::move(done));
  client_->GetAsync(key, options_.read,
                    [this, index](absl::StatusOr<ReadResult>&& result) {
                      ReadDone read = reads_.Take(index);
                      if (result.ok()) {
                        read(std::move(result->value));
                      } else {
                        read(result.status());
                      }
                    });
}

void ClientStore::Write(std::string_view key, std::string_view value,
                        WriteDone done) {
  const size_t index = writes_.Add(std::move(done));
  client_->PutAsync(key, value, options_.write,
                    [this, index](const absl::StatusOr<WriteResult>& result) {
                      writes_.Take(index)(result.status());
                    });
}

size_t ClientStore::Poll(int64_t wait_ns) {
  return client_->Poll(absl::Nanoseconds(wait_ns));
}

}  // namespace whale::bench::ycsb
