#include "client/c/many_gets.h"

#include <algorithm>
#include <utility>

#include "absl/time/time.h"
#include "client/readers/changes.h"
#include "client/sdk/internals.h"
#include "client/sdk/sdk_impl.h"
#include "common/check.h"

namespace whale::c {
namespace {

constexpr size_t kMaxManyValueBytes = 16 << 20;
constexpr size_t kValueBlockBytes = 16 << 10;
constexpr size_t kMaxShortValueBytes = kValueBlockBytes / 8;

}  // namespace

ManyGets::ManyGets(Client* sdk, const Request& request,
                   const client::Caller& caller)
    : core_(&ClientInternals::CoreOf(*sdk)),
      options_(ClientInternals::ImplOf(*sdk).GetOptionsOf(request.read)),
      caller_(caller),
      joined_keys_(request.key),
      reads_(request.key_lengths.size()) {
  WHALE_CHECK(request.type == WHALE_GET_MANY);
  keys_.reserve(reads_.size());
  std::string_view rest = joined_keys_;
  for (const uint32_t length : request.key_lengths) {
    WHALE_CHECK(length <= rest.size());
    keys_.push_back(rest.substr(0, length));
    rest.remove_prefix(length);
  }
}

// Each get first has an equal share of the limit. Otherwise gigabytes might be
// fetched only to be left out.
void ManyGets::Start(client::Core::Done done) {
  if (keys_.empty()) return done({});
  done_ = std::move(done);
  started_ns_ = core_->NowNs();
  unfinished_ = keys_.size();
  const size_t share_bytes = kMaxManyValueBytes / keys_.size();
  core_->OnBehalfOf(caller_, [&] {
    for (size_t i = 0; i < keys_.size(); ++i) {
      core_->Get(keys_[i], options_, this, i, share_bytes);
    }
  });
}

void ManyGets::OnTooLong(uint32_t index, size_t value_bytes) {
  if (long_bytes_ + value_bytes > kMaxManyValueBytes) return LeaveOut(index);
  long_bytes_ += value_bytes;
  client::Caller again = caller_;
  again.waited_ns += core_->NowNs() - started_ns_;
  // Without a limit, or a value that keeps growing would never come.
  core_->OnBehalfOf(again, [&] {
    core_->Get(keys_[index], options_, this, index, /*max_value_bytes=*/0);
  });
}

void ManyGets::OnValue(uint32_t index, const client::ValueView& found) {
  const size_t bytes = found.value.size();
  if (kept_bytes_ + bytes > kMaxManyValueBytes) return LeaveOut(index);
  kept_bytes_ += bytes;
  whale_read& read = reads_[index];
  read = {.status = WHALE_OK,
          .typed = static_cast<int>(found.typed),
          .value = Keep(found),
          .value_bytes = bytes,
          .version = found.version,
          .lifetime_ms = static_cast<int64_t>(found.lifetime_ms),
          .message = ""};
  if (found.lifetime_ms != 0) {
    read.expires_unix_ms = absl::ToUnixMillis(
        client::ExpiryOfGet(found.lifetime_ms, found.expires_ms));
  }
  EndOne();
}

const char* ManyGets::Keep(const client::ValueView& found) {
  const size_t bytes = found.value.size();
  if (bytes > kMaxShortValueBytes) {
    long_values_.push_front(found.owner != nullptr ? std::move(*found.owner)
                                                   : std::string(found.value));
    return long_values_.front().c_str();
  }
  if (blocks_.empty() ||
      blocks_.front().size() + bytes >= blocks_.front().capacity()) {
    blocks_.emplace_front().reserve(
        std::min(kValueBlockBytes, unfinished_ * (bytes + 1)));
  }
  std::string& block = blocks_.front();
  const size_t offset = block.size();
  block.append(found.value).push_back('\0');
  return &block[offset];
}

void ManyGets::OnNoValue(uint32_t index, const absl::Status& status) {
  if (absl::IsCancelled(status)) status_ = status;
  if (messages_.empty() || messages_.front() != status.message()) {
    messages_.emplace_front(status.message());
  }
  reads_[index] = {.status = static_cast<whale_status>(status.code()),
                   .message = messages_.front().c_str()};
  EndOne();
}

void ManyGets::LeaveOut(uint32_t index) {
  reads_[index] = {.status = WHALE_OUT_OF_RANGE,
                   .message =
                       "the values have more than 16 MiB together, and this "
                       "one is left out; get its key again"};
  EndOne();
}

void ManyGets::EndOne() {
  WHALE_CHECK(unfinished_ > 0);
  if (--unfinished_ == 0) std::exchange(done_, nullptr)({});
}

}  // namespace whale::c
