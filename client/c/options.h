// The options of whale_connect().
#ifndef WHALE_CLIENT_C_OPTIONS_H_
#define WHALE_CLIENT_C_OPTIONS_H_

#include "absl/status/statusor.h"
#include "whale/client.h"

namespace whale::c {

struct Options : ClientOptions {
  bool is_shared = false;
  // Only for the Python package, whose main thread must return to handle
  // signals: that thread's calls on an open volume give up after a short wait.
  bool is_interruptible = false;
};

// `options` are names and values in turn, and end with null. Null: the
// defaults. kInvalidArgument names the option that is wrong.
absl::StatusOr<Options> ParseOptions(const char* const* options);

}  // namespace whale::c

#endif  // WHALE_CLIENT_C_OPTIONS_H_
