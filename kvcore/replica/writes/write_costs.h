#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "conclave/replica/core.h"

namespace conclave::replica {

// Estimates the cost of applying a write, which can far exceed the request's size. A costly write
// must be refused or delayed before it is proposed, because applying does not check these limits.
class WriteCosts {
 public:
  struct Cost {
    // The work beyond what the request's size implies, in mvcc::WalkBudget units. It is capped at
    // long_work().
    std::size_t work = 0;
    std::uint64_t copied_bytes = 0;  // the size of the values that puts with ignore_value rewrite
  };
  // Returns true if `bytes` more would fit into the store's quota.
  using HasRoom = std::function<bool(std::uint64_t bytes)>;

  WriteCosts(const Core& core, HasRoom has_room) : core_(core), has_room_(std::move(has_room)) {}

  Cost of(const Proposal& proposal);
  // Returns the amount of work at which an entry counts as long.
  std::size_t long_work() const;
  // Returns true if a write that costs `work` may be proposed while `in_flight` work is pending. A
  // member has at most one long entry in flight, which limits the delay for other clients.
  bool admits(std::size_t work, std::size_t in_flight) const;
  // Returns request_too_large or no_space if the write would copy too many bytes.
  api::Reply<void> check(const Cost& cost) const;

  // Returns too_many_requests if pending writes leave no memory for the values that this write
  // would copy. Only the Raft leader calls this.
  api::Reply<void> check_memory(const Cost& cost) const;
  // Records the cost of the entry that was just appended to the log.
  void appended(const Cost& cost);
  // Returns how many bytes of values the pending entries will copy for puts with ignore_value. An
  // entry is pending if this Raft leader has appended it but not yet applied it.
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
  std::uint64_t value_bytes_in_flight(const std::string& key);
  void read_log();
  void note_puts(const etcdserverpb::TxnRequest& txn, raft::Index index);
  void note_put(const etcdserverpb::PutRequest& put, raft::Index index);

  const Core& core_;
  const HasRoom has_room_;
  // A running total of copied bytes, with an item for each entry that copies values.
  std::deque<Sized> copies_;
  // For each key, the largest value size in the entries up to read_, and the last entry that puts
  // the key. Only requests with ignore_value update this map, so other writes do not pay for it.
  std::map<std::string, Sized, std::less<>> long_values_;
  raft::LogPosition read_;
  std::size_t prune_at_ = 0;
};

}  // namespace conclave::replica
