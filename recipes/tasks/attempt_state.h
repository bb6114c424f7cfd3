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

// What the answer to step 3 says about one task.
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

// A further task that step 3 starts, for another take of the worker. The Worker passes it on.
struct GroupMember {
  std::uint64_t nonce = 0;  // of its slot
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

  std::atomic<bool> is_ending = false;  // step 4 may have been carried out
  std::atomic<bool> has_ended = false;  // step 4 has been carried out
  bool owes_give_back = false;          // the store may count an attempt that was not used
  Recovery recovery = Recovery::none;
};

}  // namespace conclave::tasks
