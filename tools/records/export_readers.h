// Records in the JSON that Consul and etcd export, which has its data in
// base64.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_RECORDS_EXPORT_READERS_H_
#define WHALE_TOOLS_RECORDS_EXPORT_READERS_H_

#include <cstddef>
#include <deque>
#include <optional>
#include <string>

#include "tools/records/json_members.h"
#include "tools/records/json_splitter.h"
#include "tools/records/records.h"

namespace whale::tools {

// Returns nullopt unless `text` is base64 with its padding, as both write it.
std::optional<std::string> DecodeExported(const std::string& text);

// `consul kv export`: [{"key": TEXT, "flags": 0, "value": BASE64}, ...].
class ConsulReader final : public RecordReader {
 public:
  ConsulReader(ByteSource source, const Warn& warn);

  absl::StatusOr<std::optional<KeyValue>> Next() override;

 private:
  JsonSplitter objects_;
  std::string object_;  // the latest one
  JsonMemberParser parser_;
  const Warn warn_;
  bool has_warned_of_flags_ = false;
};

// `etcdctl get -w json`: {"header": ..., "kvs": [{"key": BASE64, "value":
// BASE64, ...}, ...]}, of any size. Also several replies, or only their "kvs".
//
// etcd omits an empty value, and with --keys-only it omits all. So that such a
// list empties no key, the reader returns nothing until it has seen a value.
//
// The export does not say when a lease ends, so keys with a lease are skipped.
class EtcdReader final : public RecordReader {
 public:
  EtcdReader(ByteSource source, const Warn& warn, SkipLeased skip_leased);

  absl::StatusOr<std::optional<KeyValue>> Next() override;

 private:
  absl::StatusOr<std::optional<KeyValue>> ReadRecord();
  absl::StatusOr<std::optional<KeyValue>> RecordOf(const JsonMembers& members);
  absl::Status ReadUntilValue();

  JsonSplitter objects_;
  std::string object_;  // the latest one
  JsonMemberParser parser_;
  const Warn warn_;
  const SkipLeased skip_leased_;
  std::deque<KeyValue> held_;  // up to the first one with a value
  bool has_seen_value_ = false;
  bool has_more_ = false;  // says the latest reply
  bool has_skipped_ = false;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_EXPORT_READERS_H_
