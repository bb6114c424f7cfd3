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

// One task's share of the response to the start transaction (step 3 in task_machine.cc).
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
  close_sessions,       // the store was restored; revoke both leases to delete restored keys
};

struct AttemptState;

// An extra task that a group start has claimed. The Worker hands it to another waiting take() call.
struct GroupMember {
  std::uint64_t nonce = 0;  // the nonce in the name of the task's slot
  std::shared_ptr<AttemptState> state{};
};

// The state of one attempt, shared by its state machines and the Worker.
struct AttemptState {
  explicit AttemptState(Keys queue) : keys(std::move(queue)) {}

  const Keys keys;
  // The fields up to `granted_at` do not change once the task is granted.
  std::string slot{};  // names the attempt's keys in started/ and claim/
  std::string lock_key{};
  Record record{};
  std::string payload{};
  std::optional<std::string> checkpoint{};
  std::int64_t added_revision = 0;  // the task's create revision; differs if its id is added again
  std::int64_t record_revision = 0;
  Fence fence{};
  Instant granted_at{};

  std::vector<GroupMember> group{};
  // Set if another take() call has already started this task. TaskMachine then skips steps 1 to 3.
  std::optional<StartOutcome> start{};

  std::atomic<bool> is_ending = false;  // a write that ends the attempt may have been sent
  std::atomic<bool> has_ended = false;  // the store has confirmed the end of the attempt
  bool owes_give_back = false;          // the attempt must be subtracted from the task's count
  Recovery recovery = Recovery::none;
};

}  // namespace conclave::tasks
