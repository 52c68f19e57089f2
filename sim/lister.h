// A client that lists all keys again and again, and writes down what it was
// told. It goes on with the same cursor after failures, and as another process.
//
// Thread-safety: none. Ownership: what the constructor gets outlives it.
#ifndef WHALE_SIM_LISTER_H_
#define WHALE_SIM_LISTER_H_

#include <cstdint>
#include <memory>
#include <string>

#include "sim/checkers/history.h"
#include "sim/cluster.h"
#include "sim/workload.h"

namespace whale::sim {

class Lister {
 public:
  // `seed`: of the sizes of pages, and of when they are asked for.
  Lister(Cluster* cluster, Workload* workload, checkers::History* history,
         uint64_t seed)
      : cluster_(cluster),
        workload_(workload),
        history_(history),
        random_(seed) {}
  ~Lister() { *alive_ = false; }

  void Start();
  // Lists that came to their end.
  uint64_t listed() const { return listed_; }
  // Why the last page was refused.
  const std::string& refusal() const { return refusal_; }
  // Tells of a key that was listed with a wrong type. Empty: there was none.
  const std::string& wrong_type() const { return wrong_type_; }

 private:
  void Begin();
  void AskForPage();
  void TakePage(int64_t asked, const client::OperationResult& result);
  // Runs `action` after a while, unless this has gone by then.
  void After(int64_t most_ns, void (Lister::*action)());

  Cluster* const cluster_;
  Workload* const workload_;
  checkers::History* const history_;
  Prng random_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  std::shared_ptr<ClientNode> client_;
  checkers::Listing listing_;
  std::string cursor_;
  std::string refusal_;
  std::string wrong_type_;
  uint64_t listed_ = 0;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_LISTER_H_
