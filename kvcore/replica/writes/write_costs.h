#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "conclave/replica/core.h"

namespace conclave::replica {

// Estimates what a write will make when it is applied, which can be far more than its own size.
// Whatever is refused or delayed for that is so before it is proposed: apply knows no such limits.
class WriteCosts {
 public:
  struct Cost {
    // In the units of mvcc::WalkBudget, beyond what the size of the request shows; long_work() at
    // most.
    std::size_t work = 0;
    std::uint64_t copied_bytes = 0;  // of the values that puts with ignore_value write again
  };
  // Whether the quota has room for so many bytes more.
  using HasRoom = std::function<bool(std::uint64_t bytes)>;

  WriteCosts(const Core& core, HasRoom has_room) : core_(core), has_room_(std::move(has_room)) {}

  Cost of(const Proposal& proposal);
  // The work from which an entry counts as long.
  std::size_t long_work() const;
  // Whether a write may be proposed while this member has so much work in flight. At most one of
  // its entries is long, so that the entries of other clients wait for no more than that one.
  bool admits(std::size_t work, std::size_t in_flight) const;
  // Refusals: request_too_large, no_space.
  std::optional<api::Refusal> refusal_of(const Cost& cost) const;

  // For the leader. Refusals: too_many_requests, if the copies under way leave no memory for these.
  std::optional<api::Refusal> refuse_for_memory(const Cost& cost) const;
  // The last entry of the log has this cost.
  void appended(const Cost& cost);
  // What the entries that this member has appended, and not applied yet, will copy.
  std::uint64_t copies_under_way() const;

 private:
  struct Sized {
    raft::Index index = 0;
    std::uint64_t bytes = 0;
  };

  Cost of(const etcdserverpb::TxnRequest& txn, std::size_t& weighed);
  Cost of(const etcdserverpb::PutRequest& put);
  std::size_t work_of(const etcdserverpb::Compare& compare, std::size_t& weighed) const;
  std::size_t work_of(const etcdserverpb::DeleteRangeRequest& erase, std::size_t& weighed) const;
  std::size_t weigh(const mvcc::KeyRange& range, std::size_t each, std::size_t& weighed) const;
  std::uint64_t value_bytes_under_way(const std::string& key);
  void read_log();
  void note_puts(const etcdserverpb::TxnRequest& txn, raft::Index index);
  void note_put(const etcdserverpb::PutRequest& put, raft::Index index);

  const Core& core_;
  const HasRoom has_room_;
  // For each entry with copies, the sum of all copies up to it; the first may be applied already.
  std::deque<Sized> copies_;
  // The longest values that the entries up to read_ put, and the last entry that puts the key. Only
  // a request with ignore_value brings it up to date, so other writes do not pay for it.
  std::map<std::string, Sized, std::less<>> long_values_;
  raft::LogPosition read_;
  std::size_t prune_at_ = 0;
};

}  // namespace conclave::replica
