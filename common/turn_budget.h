// Lets a thread yield instead of sleep only while that brings its replies soon.
//
// Each turn costs one credit, and a reply without a sleep earns a few. A thread
// without credit sleeps, and tries again ever more rarely.
//
// Pure. Thread-safety: none.
#ifndef WHALE_COMMON_TURN_BUDGET_H_
#define WHALE_COMMON_TURN_BUDGET_H_

namespace whale {

class TurnBudget {
 public:
  bool MayTakeTurn() const;
  // `has_lost_slice`: it went to a thread that computes.
  void OnTurn(bool has_lost_slice);
  void OnReply(bool has_slept);

 private:
  int turns_ = 0;  // for the present reply
  int credit_ = 0;
  int failed_trials_ = 0;
  int sleeps_ = 0;  // since the credit has run out
};

}  // namespace whale

#endif  // WHALE_COMMON_TURN_BUDGET_H_
