#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>

namespace conclave::replica {

// Remembers which requests of other members a leader has seen in its term, so that it appends none
// twice: the network doubles messages, and members send a request again if it may be lost.
//
// Requests may come out of order. It remembers those that the sender may still send again, and the
// last kWindow others; older ones count as seen.
class ForwardedOnce {
 public:
  // To be called when a new term begins. No request that was forwarded to an earlier leader is
  // appended in the new term.
  void clear() { seen_.clear(); }

  // `awaited`: the oldest request that the sender still waits for, at most `sequence`.
  bool first(std::uint64_t member, std::uint64_t incarnation, std::uint64_t sequence,
             std::uint64_t awaited) {
    Seen& seen = seen_[{member, incarnation}];
    if (sequence <= seen.all_up_to || !seen.above.insert(sequence).second) return false;
    while (seen.above.size() > kWindow && *seen.above.begin() < awaited) {
      seen.all_up_to = *seen.above.begin();
      seen.above.erase(seen.above.begin());
    }
    return true;
  }

 private:
  static constexpr std::size_t kWindow = 4096;

  struct Seen {
    std::uint64_t all_up_to = 0;
    std::set<std::uint64_t> above;
  };
  std::map<std::pair<std::uint64_t, std::uint64_t>, Seen> seen_;
};

}  // namespace conclave::replica
