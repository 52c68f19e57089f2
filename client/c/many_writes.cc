#include "client/c/many_writes.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/base/kept_pages.h"
#include "client/c/failure.h"
#include "client/sdk/conversions.h"
#include "client/sdk/internals.h"
#include "client/sdk/sdk_impl.h"
#include "common/check.h"
#include "common/status_macros.h"
#include "common/units.h"

namespace whale::c {

absl::Status ManyWrites::Joined::Split(const char* name, const void* data,
                                       size_t data_bytes,
                                       const uint32_t* lengths, size_t count) {
  if (data == nullptr && data_bytes != 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("`", name, "` is NULL but has ", data_bytes, " bytes"));
  }
  if (lengths == nullptr && count != 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("`", name, "_lengths` is NULL but has a count"));
  }
  bytes = {static_cast<const char*>(data), data_bytes};
  starts.resize(count + 1);
  for (size_t i = 0; i < count; ++i) starts[i + 1] = starts[i] + lengths[i];
  if (starts.back() == data_bytes) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "`", name, "_lengths` add up to ", starts.back(), ", but `", name,
      "_bytes` is ", data_bytes, "; join the ", name, "s without separators"));
}

absl::StatusOr<std::shared_ptr<ManyWrites>> ManyWrites::Make(
    const whale_operation& given, const WriteOptions& options) {
  const bool puts = given.type == WHALE_PUT_MANY;
  WHALE_CHECK(puts || given.type == WHALE_DELETE_MANY);
  if (!puts && (given.value_bytes != 0 || given.value_lengths != nullptr)) {
    return absl::InvalidArgumentError("WHALE_DELETE_MANY has no values");
  }
  // Each key has a byte. This also keeps a wild count from being allocated.
  if (given.key_count > given.key_bytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("the ", given.key_count, " keys have ", given.key_bytes,
                     " bytes together; no key may be empty"));
  }
  auto made = std::make_shared<ManyWrites>();
  WHALE_RETURN_IF_ERROR(made->keys_.Split("key", given.key, given.key_bytes,
                                          given.key_lengths, given.key_count));
  if (puts) {
    WHALE_RETURN_IF_ERROR(
        made->values_.Split("value", given.value, given.value_bytes,
                            given.value_lengths, given.key_count));
  }
  made->pattern_ = client::MakeWrite(
      {.type = puts ? MutationType::kPut : MutationType::kDelete,
       .options = options});
  made->pattern_.timeout_ns =
      options.timeout
          ? std::max<int64_t>(absl::ToInt64Nanoseconds(*options.timeout), 0)
          : kClientTimeout;
  made->versions_.resize(given.key_count);
  made->written_.resize(given.key_count);
  WHALE_RETURN_IF_ERROR(client::CheckWrites(*made));
  return made;
}

void ManyWrites::CopyBytes() {
  // From glibc's default threshold on, each copy would need new pages.
  if (keys_.bytes.size() + values_.bytes.size() >= 128 * kKiB) {
    static std::once_flag once;
    std::call_once(once, client::KeepPagesOfLargeResults);
  }
  for (Joined* const joined : {&keys_, &values_}) {
    joined->bytes = joined->copy.assign(joined->bytes);
  }
}

void ManyWrites::Start(Client* sdk, const client::Caller& caller,
                       client::Done done) {
  auto& impl = ClientInternals::ImplOf(*sdk);
  bulk_.Start(&impl.current_core(), impl.timeout_ns(), caller, std::move(done));
}

client::Operation ManyWrites::At(size_t index) const {
  client::Operation write = pattern_;
  write.key = keys_.At(index);
  if (write.type == client::OperationType::kPut) {
    write.value = values_.At(index);
  }
  return write;
}

void ManyWrites::OnResult(size_t index, client::OperationResult&& result) {
  const absl::Status& status = result.status;
  if (status.ok()) {
    versions_[index] = result.version;
    written_[index] = {
        .status = WHALE_OK, .outcome = WHALE_OUTCOME_APPLIED, .message = ""};
    return;
  }
  if (messages_.empty() || messages_.front() != status.message()) {
    messages_.emplace_front(status.message());
  }
  written_[index] = {.status = static_cast<whale_status>(status.code()),
                     .outcome = OutcomeOf(status),
                     .message = messages_.front().c_str()};
}

}  // namespace whale::c
