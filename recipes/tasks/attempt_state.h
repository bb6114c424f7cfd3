#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/session/fence.h"
#include "conclave/tasks/entries.h"

namespace conclave::tasks {

// The results for one task, taken from a transaction that has started several tasks at once.
struct StartOutcome {
  TxnResult reads{};  // the response, reduced to the reads for this task
  bool is_in_doubt = false;
  Fence lock_fence{};
};

// What the Worker has to do when a TaskMachine has ended.
enum class Recovery : std::uint8_t {
  none,
  take_again,           // retry the take() call, which hit a transient error
  reopen_lock_session,  // the lock's lease is gone; get a new lease and retry
  close_sessions,       // the store was restored; revoke our leases to delete restored keys
};

struct AttemptState;

// A task that one take() call has started for another call.
struct GroupMember {
  std::uint64_t nonce = 0;  // the random part of AttemptState::slot
  std::shared_ptr<AttemptState> state{};
};

struct AttemptState {
  explicit AttemptState(Keys queue) : keys(std::move(queue)) {}

  const Keys keys;
  // The fields up to `granted_at` do not change once the task is granted.
  std::string slot{};  // the last part of the attempt's keys started/SLOT and claim/SLOT
  std::string lock_key{};
  Record record{};
  std::string payload{};
  std::optional<std::string> checkpoint{};
  std::int64_t added_revision = 0;  // the task's create revision, which changes if its id is reused
  std::int64_t record_revision = 0;
  Fence fence{};
  Instant granted_at{};

  std::vector<GroupMember> group{};
  std::vector<Op> unreserve{};  // deletes the group's unused claims when `lock_key` is deleted
  // Set if another take() call has already started this task, so that no lock or search is needed.
  std::optional<StartOutcome> start{};

  std::atomic<bool> is_ending = false;  // a write that ends the attempt may have been sent
  std::atomic<bool> has_ended = false;  // the store has confirmed the end of the attempt
  bool owes_release = false;            // this attempt must not count in Record::attempts
  std::optional<bool> has_failed{};     // set by finish() and fail()
  Recovery recovery = Recovery::none;
};

}  // namespace conclave::tasks
