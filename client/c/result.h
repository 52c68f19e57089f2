// Results of operations, with the memory that they point to.
#ifndef WHALE_CLIENT_C_RESULT_H_
#define WHALE_CLIENT_C_RESULT_H_

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/c/many_gets.h"
#include "client/c/many_writes.h"
#include "whale/client.h"
#include "whale/whale.h"

namespace whale::c {

// Never moves, because its members point to each other.
class Result : public whale_result {
 public:
  // `new_done` may be null: nobody is called.
  Result(whale_done* new_done, void* new_context)
      : whale_result{.message = "", .context = new_context, .value = ""},
        done(new_done) {}
  Result(const Result&) = delete;
  Result& operator=(const Result&) = delete;

  // Takes an answer of the SDK.
  void Set(absl::Status answer);
  void Set(absl::StatusOr<WriteResult> answer);
  void Set(absl::StatusOr<ReadResult> answer);
  void Set(absl::StatusOr<HeadResult> answer);
  void Set(absl::StatusOr<ListResult> answer);
  void Set(absl::StatusOr<ScanResult> answer);
  void Set(absl::StatusOr<Observation> answer);
  void Set(absl::StatusOr<BatchResult> answer);
  void Set(std::unique_ptr<ManyGets> finished);
  void Set(std::shared_ptr<ManyWrites> finished);
  void Set(absl::StatusOr<std::vector<Observation>> answer);
  void Set(absl::StatusOr<std::vector<std::optional<ReadResult>>> answer);

  // Before Set: a page of keys is only to be counted.
  void CountListedKeys() { counts_keys_ = true; }
  // Before Set: a scan has asked for keys only.
  void OmitValues() { omits_values_ = true; }
  const whale_details& details() const { return details_; }

  whale_done* const done;

 private:
  struct ManyReads {
    std::vector<std::optional<ReadResult>> found;
    std::vector<whale_read> reads;
    std::vector<uint64_t> watermarks;
  };

  void SetValue(std::string value);

  whale_details details_ = {.outcome = WHALE_OUTCOME_APPLIED};
  bool counts_keys_ = false;
  bool omits_values_ = false;
  std::string message_text_;
  std::string value_text_;  // also the old value of a write
  std::vector<uint64_t> versions_;
  std::vector<ListedKey> listed_;
  std::vector<ScanEntry> scanned_;
  std::unique_ptr<ManyGets> gets_;
  std::unique_ptr<ManyReads> reads_;
  std::shared_ptr<ManyWrites> writes_;
  std::vector<whale_key> keys_;  // Python relies on their being one array
  std::vector<const whale_key*> pointers_;
};

// The results that wait for whale_take(), and those that it last returned.
struct Results {
  // Runs the result's callback, or keeps it.
  void Deliver(std::unique_ptr<Result> result);
  size_t Take(const whale_result** out, size_t most);

  std::deque<std::unique_ptr<Result>> finished;
  std::vector<std::unique_ptr<Result>> taken;
};

// Never moves, because its members point to each other.
class Changes : public whale_changes {
 public:
  explicit Changes(ChangesResult read);
  Changes(const Changes&) = delete;
  Changes& operator=(const Changes&) = delete;

 private:
  const std::vector<Change> read_;
  std::vector<whale_change> entries_;
  std::vector<const whale_change*> pointers_;
};

}  // namespace whale::c

#endif  // WHALE_CLIENT_C_RESULT_H_
