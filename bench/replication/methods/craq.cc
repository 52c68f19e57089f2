// Method `craq` (Terrace and Freedman, ATC 2009): puts travel as in `chain`,
// and acknowledgements travel back. Between the two, the key is dirty at a
// replica. Every replica serves gets; for a dirty key, it asks the tail which
// version is committed.
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "bench/replication/methods.h"
#include "common/hash.h"
#include "common/planted_bug.h"

namespace whale::bench::replication {
namespace {

class Craq final : public Method {
 public:
  using Method::Method;

  void OnPut(const Request& put) override {
    Propagate(worker_.RecordOf(put, ++version_), put.tag);
  }

  void OnGet(const Request& get) override {
    if (!dirty_.contains(std::string(get.key)) ||
        Planted("dirty-read-served")) {
      return Method::OnGet(get);
    }
    worker_.Send(TailOf(get.key), {.kind = kQuery, .tag = get.tag},
                 BytesOfText(get.key));
  }

  void OnMessage(uint32_t host, const Message& message,
                 Payload payload) override {
    switch (message.kind) {
      case kUpdate:
        return Propagate(payload.record(), message.tag);
      case kAcknowledge:
        MarkClean(payload.key(), message.number);
        return Acknowledge(payload.key(), message.number);
      case kQuery: {
        const Record* const record = worker_.store().Find(payload.key());
        const uint64_t version = record != nullptr ? record->lsn : 0;
        return worker_.Send(host, {kVersion, version, message.tag},
                            payload.bytes);
      }
      default:
        MarkClean(payload.key(), message.number);
        return worker_.ReplyToGet(message.tag, payload.key());
    }
  }

 private:
  enum Kind : uint8_t { kUpdate, kAcknowledge, kQuery, kVersion };
  struct Dirty {
    uint64_t version;
    Store::Handle handle;
  };

  uint32_t HeadOf(std::string_view key) const {
    return worker_.config().PrimaryOf(HashKey(key));
  }
  uint32_t TailOf(std::string_view key) const {
    const uint32_t replicas = worker_.config().replicas;
    return (HeadOf(key) + replicas - 1) % replicas;
  }

  void Propagate(const Record& record, uint64_t tag) {
    const std::string_view key = logstore::KeyOf(record);
    if (TailOf(key) == worker_.host()) {
      worker_.store().Put(record);
      worker_.ReplyToPut(tag, record.lsn);
      return Acknowledge(key, record.lsn);
    }
    dirty_[std::string(key)].push_back(
        {record.lsn, worker_.store().Stage(record)});
    worker_.Send(worker_.peers().front(), {.kind = kUpdate, .tag = tag},
                 WholeRecord(record));
  }

  void Acknowledge(std::string_view key, uint64_t version) {
    if (HeadOf(key) == worker_.host()) return;
    worker_.Send(worker_.peers().back(), {kAcknowledge, version},
                 BytesOfText(key));
  }

  void MarkClean(std::string_view key, uint64_t version) {
    const auto found = dirty_.find(std::string(key));
    if (found == dirty_.end()) return;
    std::erase_if(found->second, [&](const Dirty& dirty) {
      if (dirty.version <= version) worker_.store().Commit(dirty.handle);
      return dirty.version <= version;
    });
    if (found->second.empty()) dirty_.erase(found);
  }

  uint64_t version_ = 0;
  absl::flat_hash_map<std::string, std::vector<Dirty>> dirty_;
};

}  // namespace

System CraqSystem() {
  return OnEngine(
      {.gets = Engine::Target::kAny, .make_method = MakeMethod<Craq>});
}

}  // namespace whale::bench::replication
