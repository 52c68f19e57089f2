#include "gateway/key_by_key.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "gateway/commands/fanout.h"
#include "gateway/session.h"

namespace whale::gateway {
namespace {

class KeyByKey final : public Fanout {
 public:
  KeyByKey(Call* call, Batch batch) : Fanout(call), batch_(std::move(batch)) {
    for (const Condition& condition : batch_.conditions) {
      versions_[condition.key] = condition.version;
    }
  }

  void Start() {
    ForEach(
        batch_.mutations.size(), [this](size_t i) { Send(i); },
        [this] { call_.Finish(); });
  }

 private:
  void Send(size_t i) {
    Mutation mutation = batch_.mutations[i].view();
    const auto read = versions_.find(mutation.key);
    if (mutation.type == MutationType::kPut && read != versions_.end()) {
      mutation.if_version = read->second;
    }
    call_.session().database()->cluster().Write(
        mutation, OnWritten([this](const auto& written) {
          if (!absl::IsFailedPrecondition(written.status())) return;
          Fail(absl::UnavailableError(
              "another client has changed a key that the script updates"));
        }));
  }

  const Batch batch_;
  absl::flat_hash_map<std::string_view, uint64_t> versions_;
};

}  // namespace

void WriteKeyByKey(Call& call, Batch batch) {
  std::make_shared<KeyByKey>(&call, std::move(batch))->Start();
}

}  // namespace whale::gateway
