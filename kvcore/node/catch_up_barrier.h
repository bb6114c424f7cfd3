#pragma once

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "conclave/node/core_queue.h"

namespace conclave::server {

// Delays writes from clients with a certificate while this member may have missed a revocation,
// which is after its start and after a partition. No other member could refuse a write with a
// revoked certificate, because a log entry names only the user and not the certificate. The writes
// continue once a linearizable read has shown that this member has caught up.
//
// Use this class only on the thread that drives the replica.
class CatchUpBarrier {
 public:
  // `submit` queues a call for a later step. `accounts_revision` returns the applied auth revision.
  CatchUpBarrier(std::function<void(CoreQueue::Submission)> submit,
                 std::function<std::uint64_t()> accounts_revision)
      : submit_(std::move(submit)), accounts_revision_(std::move(accounts_revision)) {}

  void raise() { is_raised_ = true; }
  // Returns true if the barrier has taken the call. It will later resubmit or refuse the call.
  bool holds(CoreQueue::Submission& submission);
  // Cancels the delayed call that owns `response`, if there is such a call.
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
