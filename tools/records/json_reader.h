// Records as JSON objects: one per line, or in an array.
//
// {"key": "...", "value": "..."}; "key_base64" and "value_base64" for bytes
// that are not UTF-8; "ttl_ms" for a TTL. A number or boolean is taken as it is
// written. Other members are ignored, with one warning for each name.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_RECORDS_JSON_READER_H_
#define WHALE_TOOLS_RECORDS_JSON_READER_H_

#include <cstdint>
#include <optional>
#include <string>

#include "tools/records/json_members.h"
#include "tools/records/json_splitter.h"
#include "tools/records/records.h"

namespace whale::tools {

class JsonReader final : public RecordReader {
 public:
  // Exports of Consul and etcd have "key" and "value" too, but in base64. If
  // the user has not asked for plain JSON, `refuses_exports` makes them errors.
  JsonReader(ByteSource source, const Warn& warn, bool refuses_exports);

  absl::StatusOr<std::optional<KeyValue>> Next() override;

 private:
  absl::StatusOr<std::optional<KeyValue>> Read();
  absl::Status CheckIsNoExport(const JsonMembers& members, uint64_t line);

  JsonSplitter objects_;
  std::string object_;  // the latest one
  JsonMemberParser parser_;
  Warn warn_;
  const bool refuses_exports_;
  bool has_looked_for_export_ = false;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_JSON_READER_H_
