// The system headers that take most of the time to compile. Builds precompile
// them (precompile.cmake). The linter and the preset
// `dev` do not, so they find a missing include.
//
// GCC instantiates the templates that these headers use once more in each unit.
// So a header belongs here only if most units need it.
#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "google/protobuf/extension_set.h"
#include "google/protobuf/generated_enum_reflection.h"
#include "google/protobuf/message.h"
#include "grpcpp/grpcpp.h"
#include "proto/control.pb.h"
#include "proto/directives.pb.h"
#include "proto/stored.pb.h"
