#pragma once

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "conclave/node/core_queue.h"

namespace conclave::server {

// Holds back the writes of callers with a certificate while this member may have missed a
// revocation: after its start, and after it was cut off. An entry of the log names only the user,
// so no other member could refuse such a write. One linearizable read shows that this member has
// caught up.
//
// Only for the thread that drives the replica.
class CatchUpBarrier {
 public:
  // `submit` queues a call for a later step. `accounts_revision` is that of the applied state.
  CatchUpBarrier(std::function<void(CoreQueue::Submission)> submit,
                 std::function<std::uint64_t()> accounts_revision)
      : submit_(std::move(submit)), accounts_revision_(std::move(accounts_revision)) {}

  void raise() { is_raised_ = true; }
  // Returns whether it has taken the call. Later it submits the call again, or refuses it.
  bool holds(CoreQueue::Submission& submission);
  // Ends the call with this response, if it is held.
  void give_up(const google::protobuf::Message* response);

 private:
  struct Held {
    CoreQueue::Submission submission;
    std::uint64_t accounts_revision;
  };

  void read_ended(const api::Outcome& outcome);

  const std::function<void(CoreQueue::Submission)> submit_;
  const std::function<std::uint64_t()> accounts_revision_;
  bool is_raised_ = true;
  bool is_reading_ = false;
  std::vector<Held> held_;
};

}  // namespace conclave::server
