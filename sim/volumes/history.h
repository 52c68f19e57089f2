// What the writers and exports of one volume saw, and whether that is a single
// series of atomic transactions that has all acknowledged ones.
//
// It knows only images of the volume, and nothing of the protocol. A writer may
// be copied by a memory snapshot. Each copy then reports its whole past under
// its own number, and the series must be that of a single copy.
//
// Thread-safety: none.
#ifndef WHALE_SIM_VOLUMES_HISTORY_H_
#define WHALE_SIM_VOLUMES_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace whale::sim {

class VolumeHistory {
 public:
  // A generation, and how many of its transactions.
  using Position = std::pair<uint64_t, size_t>;

  // A writer has opened the volume, and read all of it. A slower copy may have
  // read the writes of a faster one, so it must continue with the returned
  // image, which the first copy has read.
  std::string Opened(uint64_t generation, std::string image, uint64_t copy = 0);
  // An import is about to publish this image: its first transaction.
  void Importing(uint64_t generation, std::string image);
  // The image after the writer's next transaction. Returns its position.
  Position Committed(uint64_t generation, std::string image, uint64_t copy = 0);
  void Acknowledged(Position position, uint64_t copy = 0);
  // An export that began when `min` was the newest acknowledged position.
  void Exported(Position min, std::string image);
  // A violation that a process has noticed by itself.
  void Complain(std::string problem);

  Position newest_acknowledged() const { return newest_; }
  uint64_t commits() const { return commits_; }
  uint64_t acknowledgements() const { return acknowledgements_; }
  size_t writers() const { return tenures_.size(); }
  size_t exports() const { return exports_.size(); }
  // Returns the first violation; empty if there is none.
  std::string Check() const;

 private:
  struct Series {
    // By the number of transactions. An import has no first one.
    std::vector<std::string> images;
    size_t acknowledged = 0;
  };
  struct Tenure {
    // The copy with the most acknowledged transactions.
    const Series& Leader() const;

    bool is_import = false;
    std::map<uint64_t, Series> copies;
  };
  using States = std::multimap<Position, const std::string*>;

  // Drops the states that the next writer shows not to have happened.
  static bool Continues(Position min, const std::string& image, States* states);

  std::map<uint64_t, Tenure> tenures_;  // by generation
  std::vector<std::pair<Position, std::string>> exports_;
  Position newest_;
  uint64_t commits_ = 0;
  uint64_t acknowledgements_ = 0;
  std::string complaint_;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_VOLUMES_HISTORY_H_
