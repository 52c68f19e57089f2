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
                      if (result.ok()) set_copies(result->copies);
                      writes_.Take(index)(result.status());
                    });
}

void ClientStore::Scan(std::string_view start, uint64_t count, ScanDone done) {
  ScanMore(std::string(start), count, {}, std::move(done));
}

void ClientStore::ScanMore(std::string start, uint64_t count,
                           std::vector<Record> records, ScanDone done) {
  const ScanOptions options{.start = std::move(start),
                            .prefix = options_.prefix,
                            .limit = count - records.size()};
  client_->ScanAsync(options, [this, count, records = std::move(records),
                               done = std::move(done)](
                                  absl::StatusOr<ScanResult> result) mutable {
    if (!result.ok()) return done(result.status());
    records.reserve(records.size() + result->entries.size());
    for (ScanEntry& entry : result->entries) {
      records.push_back({std::move(entry.key), std::move(entry.value)});
    }
    if (records.size() == count || result->next.empty()) {
      return done(std::move(records));
    }
    ScanMore(std::move(result->next), count, std::move(records),
             std::move(done));
  });
}

size_t ClientStore::Poll(int64_t wait_ns) {
  return client_->Poll(absl::Nanoseconds(wait_ns));
}

}  // namespace whale::bench::ycsb
