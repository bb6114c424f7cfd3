#include "conclave/raft/quorum.h"

#include <algorithm>
#include <vector>

namespace conclave::raft {

Index majority_index(const std::set<NodeId>& voters, const IndexOf& index_of) {
  if (voters.empty()) return kEverything;
  if (voters.size() == 1) return index_of(*voters.begin());
  std::vector<Index> indexes;
  indexes.reserve(voters.size());
  for (const NodeId voter : voters) indexes.push_back(index_of(voter));
  // In descending order, the element at n/2 is the highest index that n/2 + 1 voters have.
  const auto middle = indexes.begin() + static_cast<std::ptrdiff_t>(voters.size() / 2);
  std::nth_element(indexes.begin(), middle, indexes.end(), std::greater<>());
  return *middle;
}

VoteResult majority_vote(const std::set<NodeId>& voters, const Votes& votes) {
  if (voters.empty()) return VoteResult::won;
  std::size_t granted = 0;
  std::size_t missing = 0;
  for (const NodeId voter : voters) {
    const auto vote = votes.find(voter);
    if (vote == votes.end()) {
      ++missing;
    } else if (vote->second) {
      ++granted;
    }
  }
  const std::size_t needed = voters.size() / 2 + 1;
  if (granted >= needed) return VoteResult::won;
  return granted + missing >= needed ? VoteResult::pending : VoteResult::lost;
}

Index quorum_index(const ConfigState& config, const IndexOf& index_of) {
  return std::min(majority_index(config.voters, index_of),
                  majority_index(config.voters_outgoing, index_of));
}

VoteResult quorum_vote(const ConfigState& config, const Votes& votes) {
  const VoteResult incoming = majority_vote(config.voters, votes);
  const VoteResult outgoing = majority_vote(config.voters_outgoing, votes);
  if (incoming == outgoing) return incoming;
  if (incoming == VoteResult::lost || outgoing == VoteResult::lost) return VoteResult::lost;
  return VoteResult::pending;
}

}  // namespace conclave::raft
