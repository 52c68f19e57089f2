#include "sim/volumes/history.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"

namespace whale::sim {

const VolumeHistory::Series& VolumeHistory::Tenure::Leader() const {
  return std::ranges::max_element(
             copies, {},
             [](const auto& copy) { return copy.second.acknowledged; })
      ->second;
}

std::string VolumeHistory::Opened(uint64_t generation, std::string image,
                                  uint64_t copy) {
  Tenure& tenure = tenures_[generation];
  if (tenure.copies.contains(copy)) {
    Complain(absl::StrCat("two writers have generation ", generation));
  } else if (!tenure.copies.empty()) {
    image = tenure.Leader().images[0];
  }
  tenure.copies[copy].images.push_back(image);
  return image;
}

void VolumeHistory::Importing(uint64_t generation, std::string image) {
  Opened(generation, "");
  tenures_[generation].is_import = true;
  Committed(generation, std::move(image));
}

VolumeHistory::Position VolumeHistory::Committed(uint64_t generation,
                                                 std::string image,
                                                 uint64_t copy) {
  ++commits_;
  std::vector<std::string>& images =
      tenures_.at(generation).copies.at(copy).images;
  images.push_back(std::move(image));
  return {generation, images.size() - 1};
}

void VolumeHistory::Acknowledged(Position position, uint64_t copy) {
  ++acknowledgements_;
  size_t& acknowledged =
      tenures_.at(position.first).copies.at(copy).acknowledged;
  acknowledged = std::max(acknowledged, position.second);
  newest_ = std::max(newest_, position);
}

void VolumeHistory::Exported(Position min, std::string image) {
  exports_.emplace_back(min, std::move(image));
}

void VolumeHistory::Complain(std::string problem) {
  if (complaint_.empty()) complaint_ = std::move(problem);
}

bool VolumeHistory::Continues(Position min, const std::string& image,
                              States* states) {
  while (!states->empty() && states->rbegin()->first >= min) {
    if (*states->rbegin()->second == image) return true;
    states->erase(std::prev(states->end()));
  }
  return false;
}

std::string VolumeHistory::Check() const {
  if (!complaint_.empty()) return complaint_;
  States states;
  Position min;  // the volume is never older than this
  for (const auto& [generation, tenure] : tenures_) {
    const Series& leader = tenure.Leader();
    if (!tenure.is_import && !Continues(min, leader.images[0], &states)) {
      return absl::StrCat("writer ", generation,
                          " finds a volume that is torn, or is missing "
                          "transaction ",
                          min.second, " of writer ", min.first);
    }
    for (const auto& [number, copy] : tenure.copies) {
      const auto common = static_cast<size_t>(
          std::ranges::mismatch(copy.images, leader.images).in1 -
          copy.images.begin());
      if (common <= copy.acknowledged) {
        return absl::StrCat("two copies of writer ", generation,
                            " have each had their own transaction ", common,
                            " acknowledged");
      }
      if (common <= leader.acknowledged) continue;  // this copy has lost
      for (size_t i = tenure.is_import ? 1 : 0; i < copy.images.size(); ++i) {
        states.emplace(Position{generation, i}, &copy.images[i]);
      }
    }
    if (!tenure.is_import || leader.acknowledged > 0) {
      min = {generation, leader.acknowledged};
    }
  }
  for (const auto& exported : exports_) {
    const bool has_existed = std::any_of(
        states.lower_bound(exported.first), states.end(),
        [&](const auto& state) { return *state.second == exported.second; });
    if (has_existed) continue;
    return absl::StrCat("an export is torn, or is missing transaction ",
                        exported.first.second, " of writer ",
                        exported.first.first);
  }
  return "";
}

}  // namespace whale::sim
