// Java properties, the format of YCSB's workload files.
//
// Source: the documentation of java.util.Properties.load. Unlike Java, this
// reads UTF-8 and UTF-16 with a byte order mark, as editors save them, and
// drops the blanks after a value.
//
// Thread-safety: none. Errors: kInvalidArgument, which names the file and line.
#ifndef WHALE_BENCH_YCSB_PROPERTIES_H_
#define WHALE_BENCH_YCSB_PROPERTIES_H_

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace whale::bench::ycsb {

struct Property {
  std::string value;
  std::string where;  // "FILE, line 3", or "-p"
};

// By name. Each function below replaces those that it finds again.
using Properties = std::map<std::string, Property, std::less<>>;

absl::Status ReadProperties(const std::string& path, Properties* properties);
// `name`: of the file, for messages.
absl::Status ParseProperties(std::string_view bytes, const std::string& name,
                             Properties* properties);
// Takes the NAME=VALUE of a -p.
absl::Status SetProperty(std::string_view argument, Properties* properties);

}  // namespace whale::bench::ycsb

#endif  // WHALE_BENCH_YCSB_PROPERTIES_H_
