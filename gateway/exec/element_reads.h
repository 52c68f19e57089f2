// Reads some elements of a hash or set, without fetching a large one.
//
// A key is read by a get, which may share a bundle, until its value turns out
// to be large. From then on, the primary selects the elements. That costs it a
// scan of the value, so the reads that arrive during one select of a key share
// the next. A hot key thus takes one of the connection's credits, and not all.
//
// Only primaries select. So if a backup is nearer, values that fit into one
// message are still fetched from there, which keeps the read in its zone.
//
// The first get of a key asks for the whole value, which the server does not
// send if it exceeds 40 KiB. The primary then selects after all. Once a value
// was seen to have 2 KiB or more, the primary selects for later reads of that
// key.
//
// Thread-safety: none. Ownership: the database owns it.
#ifndef WHALE_GATEWAY_EXEC_ELEMENT_READS_H_
#define WHALE_GATEWAY_EXEC_ELEMENT_READS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/node_hash_map.h"
#include "client/base/read_sink.h"
#include "gateway/call/call.h"
#include "gateway/store/store.h"
#include "proto/element_requests.h"

namespace whale::gateway {

class ElementReads final : private client::ReadSink {
 public:
  // The names are the arguments after the key. Without any, the reply is the
  // number of elements.
  struct Reader {
    Call* call;
    CollectionType type;
    Call::Answer of_whole;
    // The collection has only named elements.
    void (*of_named)(Call& call, const Collection& named);
  };

  explicit ElementReads(ClusterStore* store) : store_(store) {}

  // Finishes the call, as Call::Read does. REQUIRES: it is not on a draft.
  void Read(const Reader& reader);

 private:
  // Remembers some hashes. A wrong guess costs only a request.
  class Hints {
   public:
    bool Has(uint64_t hash) const {
      return tags_[hash % tags_.size()] == TagOf(hash);
    }
    void Add(uint64_t hash) { tags_[hash % tags_.size()] = TagOf(hash); }
    void Remove(uint64_t hash) { tags_[hash % tags_.size()] = 0; }

   private:
    static uint16_t TagOf(uint64_t hash) { return hash >> 32 | 1; }
    std::array<uint16_t, 16384> tags_ = {};
  };
  struct Selects {
    int in_flight = 0;
    int64_t since_ns = 0;  // the last request's deadline counts from then
    std::deque<Reader> waiting;
  };
  using ByKey = absl::node_hash_map<std::string, Selects>;

  void Get(const Reader& reader);
  Reader TakeGet(uint32_t index);
  void OnValue(uint32_t index, const client::ValueView& found) override;
  void OnAbsent(uint32_t index, const absl::Status& not_found,
                uint64_t watermark) override;
  void OnNoValue(uint32_t index, const absl::Status& status) override;
  void OnTooLong(uint32_t index, size_t value_bytes) override;

  void Select(const Reader& reader);
  void SendWaiting(ByKey::value_type* key);
  void Send(ByKey::value_type* key, std::vector<Reader> readers);
  // Returns those for which the reply had no space.
  std::span<const Reader> Finish(std::span<const Reader> readers,
                                 const absl::StatusOr<std::string>& reply,
                                 uint64_t watermark);

  ClusterStore* const store_;
  Hints large_keys_;
  Hints too_long_keys_;       // for one message
  std::vector<Reader> gets_;  // by the sink's index
  std::vector<uint32_t> free_gets_;
  ByKey selects_;  // by stored key
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_EXEC_ELEMENT_READS_H_
