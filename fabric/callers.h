// Peers that have called and not yet said who they are.
//
// They have few places of their own, so that silence never keeps anybody from a
// place for a connection. When the places are full, a new caller takes that of
// another: of all who wait, the origin (a process, a host) with the most
// callers loses its oldest. An honest caller says hello at once, and is gone
// from here.
//
// Thread-safety: none. Ownership: `Line` is what leads to the caller; it ends
// with its place.
#ifndef WHALE_FABRIC_CALLERS_H_
#define WHALE_FABRIC_CALLERS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <list>
#include <map>
#include <string>
#include <utility>

namespace whale::fabric {

template <typename Line>
class Callers {
 public:
  static constexpr size_t kMost = 64;

  struct Caller {
    uint64_t number = 0;  // differs from those of all others who wait
    std::string origin;
    int64_t since_ns = 0;
    Line line;
  };

  // It has at least kMost places.
  explicit Callers(size_t places = kMost) : places_(std::max(places, kMost)) {}

  bool empty() const { return callers_.empty(); }

  // Calls `give_up(Caller&)` for the one that loses its place, if one does.
  template <typename GiveUp>
  void Add(Caller caller, GiveUp give_up) {
    ++by_origin_[caller.origin];
    callers_.push_back(std::move(caller));
    by_number_[callers_.back().number] = std::prev(callers_.end());
    if (callers_.size() <= places_) return;
    const auto victim = OldestOfTheMost();
    give_up(*victim);
    Erase(victim);
  }
  // Returns null if nobody of that number waits. Valid until Remove, or the
  // next Add or GiveUpBefore.
  Caller* Find(uint64_t number) {
    const auto found = Place(number);
    return found == callers_.end() ? nullptr : &*found;
  }
  void Remove(uint64_t number) {
    const auto found = Place(number);
    if (found != callers_.end()) Erase(found);
  }
  // Gives up all that have been silent since before `time_ns`.
  template <typename GiveUp>
  void GiveUpBefore(int64_t time_ns, GiveUp give_up) {
    while (!callers_.empty() && callers_.front().since_ns < time_ns) {
      give_up(callers_.front());
      Erase(callers_.begin());
    }
  }

 private:
  using List = std::list<Caller>;  // the oldest first

  typename List::iterator Place(uint64_t number) {
    const auto found = by_number_.find(number);
    return found == by_number_.end() ? callers_.end() : found->second;
  }
  typename List::iterator OldestOfTheMost() {
    size_t max = 0;
    for (const auto& origin : by_origin_) max = std::max(max, origin.second);
    return std::find_if(callers_.begin(), callers_.end(), [&](const Caller& c) {
      return by_origin_.at(c.origin) == max;
    });
  }
  void Erase(typename List::iterator caller) {
    if (--by_origin_.at(caller->origin) == 0) by_origin_.erase(caller->origin);
    by_number_.erase(caller->number);
    callers_.erase(caller);
  }

  size_t places_;
  List callers_;
  std::map<uint64_t, typename List::iterator> by_number_;
  std::map<std::string, size_t> by_origin_;  // how many wait
};

}  // namespace whale::fabric

#endif  // WHALE_FABRIC_CALLERS_H_
