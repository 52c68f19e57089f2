#include "bench/verify/findings.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "sim/checkers/linearizability.h"

namespace whale::bench::verify {
namespace {

using checkers::Answer;
using checkers::Operation;
using checkers::OperationType;

bool HasReply(const Operation& operation) {
  return operation.answer == Answer::kOk ||
         operation.answer == Answer::kNotFound;
}

void CountOperation(const Operation& operation, Counts* counts) {
  if (!HasReply(operation)) {
    ++counts->errors;
  } else if (operation.type == OperationType::kGet) {
    ++counts->reads;
  } else if (operation.answer == Answer::kOk) {
    ++counts->writes;
  }
}

std::vector<Pause> PausesOf(const checkers::History& history, int64_t end_us) {
  std::vector<Pause> waits;
  const auto add = [&waits](int64_t from_us, int64_t until_us) {
    if (until_us - from_us >= kMinPauseUs) waits.push_back({from_us, until_us});
  };
  std::map<uint32_t, int64_t> waiting_since;  // by client
  for (const Operation& operation : history.operations()) {
    if (operation.type == OperationType::kGet) continue;
    const auto since =
        waiting_since.emplace(operation.client, operation.invoked).first;
    if (!HasReply(operation)) continue;
    add(since->second, operation.answered);
    waiting_since.erase(since);
  }
  for (const auto& [client, since_us] : waiting_since) add(since_us, end_us);
  std::sort(waits.begin(), waits.end());
  std::vector<Pause> pauses;
  for (const Pause& wait : waits) {
    if (pauses.empty() || wait.from_us > pauses.back().until_us) {
      pauses.push_back(wait);
    }
    pauses.back().until_us = std::max(pauses.back().until_us, wait.until_us);
  }
  return pauses;
}

void CheckKey(const std::string& key, std::vector<const Operation*> operations,
              Findings* findings) {
  bool is_lost = std::any_of(
      operations.begin(), operations.end(),
      [](const Operation* one) { return one->answer == Answer::kLost; });
  const std::string problem =
      is_lost ? "the cluster reports its value as lost"
              : checkers::CheckLinearizabilityOfKey(operations).problem;
  if (problem.empty()) return;
  if (problem.starts_with("gave up")) {  // see kMaxConfigurations
    findings->doubts.push_back(absl::StrCat(
        key,
        " has too many writes of unknown outcome to check; use more --keys"));
    return;
  }
  // If only the final reads are wrong, a replica does not hold the last write.
  std::erase_if(operations,
                [](const Operation* one) { return one->final_read; });
  is_lost = is_lost || checkers::CheckLinearizabilityOfKey(operations).ok();
  ++(is_lost ? findings->keys_with_lost_writes
             : findings->keys_not_linearizable);
  if (findings->problems.size() < kMaxProblems) {
    findings->problems.push_back(
        absl::StrCat(is_lost ? "lost write of " : "key ", key, ": ", problem));
  }
}

}  // namespace

Outcome Findings::outcome() const {
  if (!problems.empty()) return Outcome::kFailed;
  return doubts.empty() ? Outcome::kPassed : Outcome::kUndecided;
}

Findings Examine(const checkers::History& history, int64_t end_us) {
  Findings findings;
  findings.by_second.resize(end_us / 1'000'000 + 1);
  for (const Operation& operation : history.operations()) {
    if (operation.final_read) {
      findings.final_reads += HasReply(operation) ? 1 : 0;
      continue;
    }
    const int64_t at_us =
        HasReply(operation) ? operation.answered : operation.invoked;
    CountOperation(operation, &findings.total);
    CountOperation(operation,
                   &findings.by_second[std::min(at_us, end_us) / 1'000'000]);
  }
  for (const auto& [key, operations] : history.ByKey()) {
    ++findings.keys;
    CheckKey(key, operations, &findings);
  }
  if (findings.total.writes == 0) {
    findings.doubts.emplace_back("no write was acknowledged");
  } else if (findings.total.reads == 0) {
    findings.doubts.emplace_back("no read succeeded during the writes");
  }
  findings.pauses = PausesOf(history, end_us);
  return findings;
}

}  // namespace whale::bench::verify
