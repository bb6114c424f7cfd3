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
  TxnResult reads{};  // the answer, with only the reads of this task
  bool is_in_doubt = false;
  Fence lock_fence{};
};

// What the Worker has to do when a TaskMachine has ended.
enum class Recovery : std::uint8_t {
  none,
  take_again,           // the wait has failed with a transient error
  reopen_lock_session,  // the lock's lease is gone; take again under a new one
  close_sessions,       // the store was restored, and may have brought back keys of both leases
};

struct AttemptState;

// An extra task that one start transaction starts. The Worker hands it to another waiting take.
struct GroupMember {
  std::uint64_t nonce = 0;  // the nonce in the name of the task's slot
  std::shared_ptr<AttemptState> state{};
};

// What the machines of one attempt share with each other and with the Worker.
struct AttemptState {
  explicit AttemptState(Keys queue) : keys(std::move(queue)) {}

  const Keys keys;
  // The fields up to `granted_at` do not change once the task is granted.
  std::string slot{};  // names the attempt's keys in started/ and claim/
  std::string lock_key{};
  Record record{};
  std::string payload{};
  std::optional<std::string> checkpoint{};
  std::int64_t added_revision = 0;  // tells apart tasks that have had the same id
  std::int64_t record_revision = 0;
  Fence fence{};
  Instant granted_at{};

  std::vector<GroupMember> group{};
  // Set for a member of a group, whose TaskMachine then begins at the end of step 3.
  std::optional<StartOutcome> start{};

  std::atomic<bool> is_ending = false;  // the transaction that ends the attempt may be applied
  std::atomic<bool> has_ended = false;  // that transaction is known to be applied
  bool owes_give_back = false;          // the store may count an attempt that was not used
  Recovery recovery = Recovery::none;
};

}  // namespace conclave::tasks
