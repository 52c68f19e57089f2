// Takes typed values out of properties, and keeps the first error.
//
// Thread-safety: none.
#ifndef WHALE_BENCH_YCSB_PROPERTY_READER_H_
#define WHALE_BENCH_YCSB_PROPERTY_READER_H_

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "bench/ycsb/properties.h"

namespace whale::bench::ycsb {

class PropertyReader {
 public:
  explicit PropertyReader(Properties properties)
      : all_(properties), unread_(std::move(properties)) {}

  // These return nullopt if the property is absent or wrong.
  std::optional<std::string> Text(std::string_view name);
  std::optional<uint64_t> Count(std::string_view name, uint64_t min,
                                uint64_t max);
  std::optional<double> Number(std::string_view name, double min, double max);
  std::optional<bool> Flag(std::string_view name);
  std::optional<std::string> Choice(std::string_view name,
                                    std::initializer_list<const char*> choices);

  // Blames the first of these properties that was given.
  void Fail(std::initializer_list<std::string_view> names,
            const std::string& why);
  // Returns 'FILE, line 3: NAME is "VALUE"'. REQUIRES: it was given.
  std::string Describe(std::string_view name) const;
  // The same without the value.
  std::string Locate(std::string_view name) const;

  const absl::Status& status() const { return status_; }
  const Properties& unread() const { return unread_; }

 private:
  const Properties all_;
  Properties unread_;
  absl::Status status_;
};

}  // namespace whale::bench::ycsb

#endif  // WHALE_BENCH_YCSB_PROPERTY_READER_H_
