#pragma once

#include <optional>
#include <string>

#include "conclave/runner/supervisor/supervisor.h"
#include "conclave/session/turn/queue_place.h"

namespace conclave::runner {

// Makes a candidate without a hook guardian wait as a lock does. It keeps showing its place in the
// queue. The candidate's machine waits out every fault of the store, and this class asks a
// WaitMachine when the process should give up instead.
class ElectionWait {
 public:
  ElectionWait(Supervisor& supervisor, std::string name, std::string what);

  // Another candidate is ahead of `key`.
  void on_waiting(const std::string& key);
  void on_elected();
  // Returns false if the wait should end.
  bool on_trouble(const Error& error);
  // Call it often. It may block for a read from the store.
  void show_place();
  // Why the wait has failed, given the error with which the candidate's machine has ended.
  Error cause_of(const Error& error) const;

 private:
  void on_store_answers();

  Supervisor& supervisor_;
  std::string name_;
  std::string what_;
  WaitMachine machine_;
  AcquireOptions queue_options_;
  std::optional<Error> fault_;  // what keeps the candidate out of the queue
  std::string key_;             // empty: the candidate is not waiting in the queue
  session::QueuePlace place_;
  Instant show_place_at_{};
  bool was_elected_ = false;
};

}  // namespace conclave::runner
