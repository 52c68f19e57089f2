// Operations after everything has healed. Each is repeated until it is
// answered.
//
// Thread-safety: none. Must live until the workload's last answer.
#ifndef WHALE_SIM_FINAL_OPERATIONS_H_
#define WHALE_SIM_FINAL_OPERATIONS_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "client/core/core.h"
#include "sim/checkers/history.h"
#include "sim/workload.h"
#include "sim/world.h"

namespace whale::sim {

class FinalOperations {
 public:
  FinalOperations(World* world, Workload* workload, checkers::History* history)
      : world_(world), workload_(workload), history_(history) {}

  void Read(const std::string& key, uint32_t server) {
    Start({.type = client::OperationType::kGet, .key = key, .server = server});
  }
  void Put(const std::string& key) {
    Start({.type = client::OperationType::kPut, .key = key});
  }
  void Delete(const std::string& key) {
    Start({.type = client::OperationType::kDelete, .key = key});
  }

  size_t unanswered() const { return unanswered_; }
  const std::string& last_refusal() const { return last_refusal_; }

 private:
  struct Request {
    client::OperationType type;
    std::string key;
    uint32_t server = 0;
    int attempt = 0;
  };

  void Start(const Request& request) {
    ++unanswered_;
    Submit(request);
  }
  void Submit(const Request& request);

  World* const world_;
  Workload* const workload_;
  checkers::History* const history_;
  size_t unanswered_ = 0;
  std::string last_refusal_;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_FINAL_OPERATIONS_H_
