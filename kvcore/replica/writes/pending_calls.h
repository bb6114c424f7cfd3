#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include <google/protobuf/message.h>

#include "conclave/base/clock.h"
#include "conclave/raft/types.h"
#include "conclave/replica/answer.h"

namespace conclave::replica {

// Calls that wait for their entry to be applied, by the sequence number in the entry. This member
// has proposed them or handed them to the leader.
class PendingCalls {
 public:
  struct Pending {
    RequestId id = 0;
    google::protobuf::Message* response = nullptr;
    Instant deadline{};
    raft::Term term = 0;   // the term of the leader that was to append it
    std::string proposal;  // kept to be proposed again if it is surely lost; empty: never
    std::optional<int> rounds_left{};  // see take_lost(); only of a call whose caller has gone
    std::size_t work = 0;              // WriteCosts::Cost::work
  };

  void add(std::uint64_t sequence, Pending pending) {
    // A call that is proposed again has an earlier deadline than those before it.
    in_order_ =
        calls_.empty() || (in_order_ && pending.deadline >= calls_.rbegin()->second.deadline);
    bytes_ += pending.proposal.size();
    work_ += pending.work;
    calls_.emplace_hint(calls_.end(), sequence, std::move(pending));
  }

  // The call that waits for this entry. There is none if it timed out, or if another member
  // proposed the entry.
  std::optional<Pending> take(std::uint64_t sequence) {
    const auto found = calls_.find(sequence);
    if (found == calls_.end()) return std::nullopt;
    Pending pending = std::move(found->second);
    count_out(pending);
    calls_.erase(found);
    return pending;
  }

  // Finds the call by its response.
  std::optional<Pending> take(const google::protobuf::Message* response) {
    const auto found = find(response);
    return found != calls_.end() ? take(found->first) : std::nullopt;
  }
  // Drops the call's proposal: the call may still be carried out, but is not proposed again. After
  // this many rounds it counts as lost (take_lost()).
  void forget_proposal(const google::protobuf::Message* response, int rounds) {
    const auto found = find(response);
    if (found == calls_.end()) return;
    bytes_ -= found->second.proposal.size();
    found->second.proposal = {};
    found->second.rounds_left = rounds;
  }
  // Counts one resend round. Removes and returns the calls whose rounds have run out since
  // forget_proposal().
  std::vector<RequestId> take_lost() {
    std::vector<RequestId> lost;
    std::erase_if(calls_, [&](auto& item) {
      std::optional<int>& rounds_left = item.second.rounds_left;
      if (!rounds_left || --*rounds_left != 0) return false;
      lost.push_back(item.second.id);
      count_out(item.second);
      return true;
    });
    return lost;
  }

  // Calls visit(sequence, proposal) for the calls that the leader of this term was to append and
  // that are older than `sequence`, the oldest first, until it returns false.
  template <class Visit>
  void visit_older(std::uint64_t sequence, raft::Term term, Visit visit) const {
    for (auto call = calls_.begin(); call != calls_.end() && call->first < sequence; ++call) {
      const Pending& pending = call->second;
      if (pending.term != term || pending.proposal.empty()) continue;
      if (!visit(call->first, pending.proposal)) return;
    }
  }

  // Takes the calls that were given to leaders of earlier terms.
  std::vector<Pending> take_before(raft::Term term) {
    std::vector<Pending> taken;
    std::erase_if(calls_, [&](auto& item) {
      if (item.second.term >= term) return false;
      count_out(item.second);
      taken.push_back(std::move(item.second));
      return true;
    });
    return taken;
  }

  std::vector<RequestId> take_expired(Instant now) {
    std::vector<RequestId> expired;
    for (auto next = calls_.begin(); next != calls_.end();) {
      const auto call = next++;
      if (call->second.deadline > now && in_order_) break;
      if (call->second.deadline > now) continue;
      expired.push_back(call->second.id);
      count_out(call->second);
      calls_.erase(call);
    }
    return expired;
  }

  std::vector<RequestId> take_all() { return take_expired(Instant::max()); }

  // The sequence number of the oldest call, or `otherwise` if there is none.
  std::uint64_t oldest(std::uint64_t otherwise) const {
    return calls_.empty() ? otherwise : calls_.begin()->first;
  }

  // Takes the oldest call, if there is one and test(call) is true.
  template <class Test>
  std::optional<Pending> take_oldest_if(Test test) {
    if (calls_.empty() || !test(calls_.begin()->second)) return std::nullopt;
    return take(calls_.begin()->first);
  }

  bool empty() const { return calls_.empty(); }
  std::size_t size() const { return calls_.size(); }
  // The size of the proposals that are kept.
  std::uint64_t bytes() const { return bytes_; }
  std::size_t work() const { return work_; }

 private:
  using Calls = std::map<std::uint64_t, Pending>;

  void count_out(const Pending& pending) {
    bytes_ -= pending.proposal.size();
    work_ -= pending.work;
  }

  // Looks the call up in an index, because a client that disconnects may cancel thousands of calls
  // at once. Only this function updates the index, so ordinary writes do not pay for it.
  Calls::iterator find(const google::protobuf::Message* response) {
    constexpr std::size_t kSpare = 1024;
    if (by_response_.size() > 2 * calls_.size() + kSpare) {
      by_response_.clear();
      known_before_ = 0;
    }
    for (auto call = calls_.lower_bound(known_before_); call != calls_.end(); ++call) {
      by_response_[call->second.response] = call->first;
      known_before_ = call->first + 1;
    }
    const auto known = by_response_.find(response);
    if (known == by_response_.end()) return calls_.end();
    // The index entry may be stale: a finished call may have had its response at this address.
    const auto call = calls_.find(known->second);
    return call != calls_.end() && call->second.response == response ? call : calls_.end();
  }

  Calls calls_;
  std::uint64_t bytes_ = 0;
  std::size_t work_ = 0;
  bool in_order_ = true;  // the order of deadlines is that of sequence numbers

  // Indexes all calls with a sequence number below known_before_; may also list finished ones.
  std::unordered_map<const google::protobuf::Message*, std::uint64_t> by_response_;
  std::uint64_t known_before_ = 0;
};

}  // namespace conclave::replica
