#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/console/reading/key_cache.h"
#include "conclave/console/reading/store_state.h"
#include "conclave/store/types.h"

namespace conclave::console {

// What an operator asks of the console. All functions here are pure.
struct Action {
  // The functions below compare kinds, so keep those of a recipe together.
  enum class Kind : std::uint8_t {
    break_lock,
    hand_over,
    release,
    forget,
    set_limit,
    freeze,
    unfreeze,
    retry_task,
    pause,
    abort,
    resume,
    forgive,
    hold,
    unhold,
    skip,
    retry,
    release_host,
    retire,
    drain,
    set_weight,
    clear,
    drain_host,
    clear_host,
    silence,
    unsilence,
  };
  Kind kind = Kind::pause;
  std::string name{};  // of the lock, election, semaphore, queue, rollout, service or host
  // The successor's value, or the id of a permit, a run, a task, a host or an instance.
  std::string target{};
  std::string key{};    // of the holder or leader that the page showed, or of a silence
  std::string value{};  // the limit, the weight or a silence's duration
  std::string reason{};
  std::vector<std::int64_t> seen{};  // what seen_in() gave when the page was made

  bool is_about_host() const { return kind == Kind::drain_host || kind == Kind::clear_host; }
  bool is_about_silence() const { return kind >= Kind::silence; }
};

// From the enumerator's name.
std::optional<Action::Kind> action_kind(std::string_view name);

// The keys that the user must be allowed to read and write.
std::vector<std::string> prefixes_of(const Action& action);

// The revisions of the keys on which the decision for this action rests. `value`, `reason` and
// `seen` do not matter. The cache has no tasks; see TaskQueueRecord::failed_at for those.
std::vector<std::int64_t> seen_in(const KeyCache& cached, const Action& action);
// The compares that hold while these instances and their overrides are as the cache has them.
std::vector<Compare> guard_of_host(const KeyCache& cached,
                                   const std::vector<InstancePointer>& instances);
// As seen_in() for an action on a host, whose revisions are too many to send: one digest of them.
std::vector<std::int64_t> seen_of_host(const KeyCache& cached,
                                       const std::vector<InstancePointer>& instances);
// As seen_in() for an action on the silence of this problem: one digest of its subjects.
std::vector<std::int64_t> seen_of_problem(const Finding& finding);
std::vector<InstancePointer> instances_on(const StoreState& state, const std::string& host);

// The compares that hold while those keys are as `seen` has them. None for an action on a host or a
// silence. Errors: invalid_argument: the action is incomplete, or its value is wrong.
Result<std::vector<Compare>> guard_of(const Action& action);

// What the operator should know before confirming: that a service would be left without an instance
// that gets requests. Empty: nothing.
std::string warning_for(const StoreState& state, const KeyCache& cached, const Action& action);

// The words after `conclave` that do the same; further flags go before a "--" among them. The
// action must have passed guard_of().
std::vector<std::string> command_of(const Action& action);

}  // namespace conclave::console
