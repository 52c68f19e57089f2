// Method `pipeline`: a chain in which each replica, the head too, forwards and
// persists the pieces of a large value as they arrive. So all links and all
// media work on one value at once. A smaller value travels as in `chain`.
//
// The record's header comes last, because it has the checksum. A replica passes
// it on when the whole record is durable there, and the tail then replies.
#include <algorithm>
#include <span>

#include "bench/replication/chain_logs.h"
#include "bench/replication/methods.h"
#include "common/check.h"

namespace whale::bench::replication {
namespace {

class Pipeline final : public Method {
 public:
  using Method::Method;

  void OnPartOfPut(const Request& put) override {
    const Case& config = worker_.config();
    if (put.value.size() - copied_bytes_ + kSlackBytes >= config.piece_bytes &&
        put.value.size() + kSlackBytes < config.value_bytes) {
      CutPiece(put);
    }
  }

  void OnPut(const Request& put) override {
    CutPiece(put);
    copied_bytes_ = 0;
    SealRecord({put.key, put.value, version_}, logs_.PlaceAt(place_));
    OnHeader(place_, put.tag);
  }

  void OnMessage(uint32_t, const Message& message, Payload payload) override {
    std::ranges::copy(payload.bytes,
                      logs_.At(message.number, payload.bytes.size()).begin());
    if (message.kind == kPiece) return OnPiece(message.number, message.tag);
    OnHeader(message.number, message.tag);
  }

 private:
  // A message's number is an offset in the logs. A piece's tag is its length.
  enum Kind : uint8_t { kPiece, kHeader };
  // The request's header and key displace some of the value from the client's
  // first message into a short last one. That must not cost another piece.
  static constexpr uint64_t kSlackBytes = 256;

  // At the head: makes a piece of all that has arrived since the last one.
  void CutPiece(const Request& put) {
    const bool is_first = copied_bytes_ == 0;
    if (is_first) BeginRecord(put);
    const uint64_t key_at = place_ + sizeof(Record);
    const uint64_t news_at = key_at + put.key.size() + copied_bytes_;
    const Bytes news = BytesOfText(put.value.substr(copied_bytes_));
    std::ranges::copy(news, logs_.At(news_at, news.size()).begin());
    copied_bytes_ = put.value.size();
    const uint64_t begin = is_first ? key_at : news_at;
    const uint64_t end = copied_bytes_ == worker_.config().value_bytes
                             ? place_ + worker_.config().MaxRecordBytes()
                             : news_at + news.size();
    OnPiece(begin, end - begin);
  }

  void BeginRecord(const Request& put) {
    // Puts finish in order, and each client has at most one in flight. The log
    // has a place for each of those, and for each key.
    const uint64_t in_flight =
        std::min<uint64_t>(++version_, worker_.config().ClientsOf(0));
    const auto place = logs_.Reserve(put.key, version_, version_ - in_flight);
    WHALE_CHECK(place.has_value());
    place_ = *place;
    StartRecord(put.key, logs_.PlaceAt(place_));
  }

  void OnPiece(uint64_t offset, uint64_t length_bytes) {
    const Bytes piece = logs_.At(offset, length_bytes);
    if (!logs_.IsTailOf(offset)) {
      // With a full send queue, the piece waits in the channel instead.
      const bool is_written = logs_.WriteToSuccessor(offset, length_bytes);
      worker_.SendAhead(worker_.peers().front(), {kPiece, offset, length_bytes},
                        is_written ? Bytes() : piece);
    }
    worker_.store().WriteBack(piece);
  }

  void OnHeader(uint64_t offset, uint64_t tag) {
    const Payload header{logs_.At(offset, sizeof(Record))};
    Store& store = worker_.store();
    store.WriteBack(header.bytes);
    store.Adopt(header.record());
    if (logs_.IsTailOf(offset)) {
      return worker_.ReplyToPut(tag, header.record().lsn);
    }
    store.Persist();
    worker_.SendAhead(worker_.peers().front(), {kHeader, offset, tag},
                      header.bytes);
  }

  ChainLogs logs_{&worker_};
  // --- Of the arriving put. All clients of a head share one connection. ---
  uint64_t version_ = 0;
  uint64_t place_ = 0;
  uint64_t copied_bytes_ = 0;  // of its value
};

std::unique_ptr<Method> MakePipeline(Worker* worker) {
  if (!HasPieces(worker->config())) return MakeChain(worker);
  return MakeMethod<Pipeline>(worker);
}

}  // namespace

bool HasPieces(const Case& config) {
  return config.method == "pipeline" && ChainLogs::MemoryBytes(config) > 0;
}

System PipelineSystem() {
  return OnEngine({.backups = Engine::Backups::kChain,
                   .gets = Engine::Target::kTail,
                   .make_method = MakePipeline});
}

}  // namespace whale::bench::replication
