#include "control/core/state_writer.h"

#include "absl/strings/str_cat.h"
#include "control/core/stored_state.h"

namespace whale::control {

std::string StateWriter::WhyPending() const {
  if (is_settled()) return "";
  return trouble_.empty() ? "it is being stored" : trouble_;
}

std::optional<StoreState> StateWriter::Write() {
  if (!changed_ || is_writing()) return std::nullopt;
  const uint64_t expected = stored_revision();
  wanted_.set_revision(expected + 1);
  if (stored_ && !is_replaced_) CheckSuccessor(*stored_, wanted_);
  is_replaced_ = false;
  in_flight_ = wanted_;
  changed_ = false;
  return StoreState{expected, *in_flight_};
}

std::optional<StoreState> StateWriter::Retry() {
  if (!failed_) return std::nullopt;
  failed_ = false;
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
  trouble_ = absl::StrCat("the configuration store cannot be written: ",
                          std::string(status.message()));
}

}  // namespace whale::control
