// The rows of the crossing test: readers and writers that run through all
// events (events.h), each with one client that stays connected.
//
// To add one, derive from Row and name it in MakeRows.
//
// Thread-safety: none. Ownership: the stage outlives a row, and runs no events
// after it is gone.
#ifndef WHALE_SIM_CROSSING_ROW_H_
#define WHALE_SIM_CROSSING_ROW_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "sim/crossing/stage.h"

namespace whale::sim::crossing {

// All keys of the ledger begin with it, and no others do.
inline constexpr char kKeyPrefix[] = "k";

// What each key of the ledger has once nobody writes any more.
using FinalState = std::map<std::string, Found>;

class Row {
 public:
  // `max_pause_ns`: between two steps.
  Row(Stage* stage, const char* name, int64_t max_pause_ns);
  virtual ~Row() = default;

  // Takes one step after the other, until Stop.
  void Start();
  void Stop() { is_stopped_ = true; }
  bool is_stopped() const { return is_stopped_; }
  bool is_busy() const { return is_busy_; }
  // A step that began then has had a result, not just "try again".
  int64_t settled_ns() const { return settled_ns_; }
  // It has made the keys that the others need.
  virtual bool is_ready() const { return settled_ns_ > 0; }
  virtual bool writes() const { return false; }
  // Each step reads the logs to their ends.
  virtual bool watches() const { return false; }

  // The cluster is about to be put back to its snapshot.
  virtual void OnRollback() {}
  // Judges what only the end shows.
  virtual void Finish(const FinalState& state) {}

  const char* name() const { return name_; }
  uint64_t steps() const { return steps_; }
  uint64_t successes() const { return successes_; }

 protected:
  // Must lead to one call of EndStep.
  virtual void Step() = 0;
  // An error is judged as one of something that began at `since_ns`.
  void EndStep(const absl::Status& status, int64_t since_ns);
  void EndStep(const absl::Status& status) { EndStep(status, began_ns_); }
  // Runs `action` after a random part of the max pause.
  void Later(std::function<void()> action);

  // A wrong success.
  void Wrong(const std::string& what);
  void Check(const std::string& key, const Found& found, Span read);
  // Reads and checks a key. An absent key is no error, and has version 0.
  using ReadDone =
      std::function<void(const absl::Status&, Found, uint64_t version)>;
  void Read(const std::string& key, ReadDone done);

  Stage& stage() const { return *stage_; }
  ClientNode& client() const { return *client_; }
  // From the beginning of this step until now.
  Span span() const { return {began_ns_, stage_->now_ns()}; }

 private:
  Stage* const stage_;
  const char* const name_;
  const int64_t max_pause_ns_;
  const std::shared_ptr<ClientNode> client_;
  bool is_stopped_ = false;
  bool is_busy_ = false;
  int64_t began_ns_ = 0;
  int64_t settled_ns_ = 0;
  uint64_t steps_ = 0;
  uint64_t successes_ = 0;
};

using Rows = std::vector<std::unique_ptr<Row>>;

Rows MakeRows(Stage* stage);
// Only puts, gets and scans, for long runs.
Rows MakeKeyRows(Stage* stage);

// key_rows.cc
std::unique_ptr<Row> MakePutRow(Stage* stage);
std::unique_ptr<Row> MakeGetRow(Stage* stage);
std::unique_ptr<Row> MakeTransactionRow(Stage* stage);
// list_rows.cc
std::unique_ptr<Row> MakeCountRow(Stage* stage);
std::unique_ptr<Row> MakeListRow(Stage* stage);
// lock_row.cc. Not for runs that lose writes. REQUIRES: the cluster has formed.
void AddLockRows(Stage* stage, Rows* rows);
// mirror_row.cc. The same holds.
std::unique_ptr<Row> MakeMirrorRow(Stage* stage);
// scan_row.cc
std::unique_ptr<Row> MakeScanRow(Stage* stage);
// volume_row.cc
std::unique_ptr<Row> MakeVolumeRow(Stage* stage);
// watch_row.cc
std::unique_ptr<Row> MakeWatchRow(Stage* stage);

}  // namespace whale::sim::crossing

#endif  // WHALE_SIM_CROSSING_ROW_H_
