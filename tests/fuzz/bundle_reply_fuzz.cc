// Replies of a server to a client's bundles of gets, as bytes. Whatever comes,
// each get has exactly one result, and no value exceeds its get's limit.
#include <deque>
#include <string>
#include <utility>

#include "client/core/core.h"
#include "client/core/route/get_bundler.h"
#include "common/check.h"
#include "tests/fuzz/input.h"

namespace whale::client {
namespace {

struct CheckedGet final : ReadSink {
  void OnValue(uint32_t, const ValueView& found) override {
    value = found.value;
    WHALE_CHECK(max_value_bytes == 0 || value.size() <= max_value_bytes);
    ++results;
  }
  void OnNoValue(uint32_t, const absl::Status& status) override {
    WHALE_CHECK(!status.ok());
    ++results;
  }

  uint32_t max_value_bytes = 0;
  std::string value;
  int results = 0;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t length) {
  fuzz::Input input(data, length);
  std::deque<Core::Done> sent;
  GetBundler bundler(/*has_long_messages=*/true,
                     [&sent](const GetRequest&, Core::Done&& done) {
                       sent.push_back(std::move(done));
                     });
  while (!input.empty()) {
    std::deque<CheckedGet> gets(input.Take<uint8_t>());
    for (CheckedGet& get : gets) {
      get.max_value_bytes = input.Take<uint8_t>();
      bundler.Add("key", 0, {}, 0,
                  {.sink = &get, .max_value_bytes = get.max_value_bytes});
    }
    bundler.Flush();
    for (; !sent.empty(); sent.pop_front())
      sent.front()({.value = std::string(input.TakeString())});
    for (const CheckedGet& get : gets) WHALE_CHECK(get.results == 1);
  }
  return 0;
}

}  // namespace whale::client
