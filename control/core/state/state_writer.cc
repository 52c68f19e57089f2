#include "control/core/state/state_writer.h"

#include "absl/strings/str_cat.h"
#include "control/core/state/stored_state.h"

namespace whale::control {
namespace {

constexpr char kCannotBeWritten[] =
    "the configuration store cannot be written: ";

}  // namespace

std::string StateWriter::WhyPending() const {
  if (is_settled()) return "";
  return trouble().empty() ? "it is being stored" : trouble();
}

std::optional<StoreState> StateWriter::Write(int64_t now_ns) {
  if (!changed_ || is_writing() || is_held_) return std::nullopt;
  const uint64_t expected = stored_revision();
  wanted_.set_revision(expected + 1);
  if (stored_ && !is_replaced_) CheckSuccessor(*stored_, wanted_);
  is_replaced_ = false;
  in_flight_ = wanted_;
  changed_ = false;
  attempt_ns_ = now_ns;
  return StoreState{expected, *in_flight_};
}

std::optional<StoreState> StateWriter::Retry(int64_t now_ns) {
  if (!failed_) return std::nullopt;
  failed_ = false;
  attempt_ns_ = now_ns;
  return StoreState{in_flight_->revision() - 1, *in_flight_};
}

bool StateWriter::OnStored(uint64_t revision) {
  if (!in_flight_ || in_flight_->revision() != revision) return false;
  stored_ = std::exchange(in_flight_, std::nullopt);
  failed_ = false;
  trouble_.clear();
  return true;
}

void StateWriter::OnFailed(const absl::Status& status) {
  if (!in_flight_) return;
  failed_ = true;
  trouble_ = absl::StrCat(kCannotBeWritten, std::string(status.message()));
}

void StateWriter::OnTick(int64_t now_ns) {
  if (!in_flight_ || failed_ || now_ns - attempt_ns_ <= kHungNs) return;
  trouble_ = absl::StrCat(kCannotBeWritten, "a write has been under way for ",
                          (now_ns - attempt_ns_) / 1'000'000'000,
                          " s; check its disk");
}

void StateWriter::OnProbed(const std::string& why) {
  probed_trouble_ = why.empty() ? "" : kCannotBeWritten + why;
}

}  // namespace whale::control
