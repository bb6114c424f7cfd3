#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/console/acting/overriding.h"
#include "conclave/console/reading/key_cache.h"
#include "conclave/console/reading/store_state.h"
#include "conclave/store/types.h"

namespace conclave::console {

// An action that an operator requests in the console. All functions in this header are pure.
struct Action {
  // The code compares kinds by their order, so keep each recipe's kinds together.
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
  std::string name{};  // the lock, election, semaphore, queue, rollout, service or host to act on
  // The id of the permit, run, task, host or instance to act on. In a hand-over, this is the value
  // of the candidate that is to become leader.
  std::string target{};
  std::string key{};    // the store key of the silence, lock holder or leader to act on
  std::string value{};  // the new limit, the new or kept weight, or the silence's duration
  std::string reason{};
  std::vector<std::int64_t> seen{};  // the revisions that the page showed; see seen_in()

  bool is_about_host() const { return kind == Kind::drain_host || kind == Kind::clear_host; }
  bool is_about_silence() const { return kind >= Kind::silence; }
};

// Parses the name of an enumerator, such as "break_lock". Returns nullopt for an unknown name.
std::optional<Action::Kind> action_kind(std::string_view name);

// Returns the key prefixes that the user must be allowed to read and write to perform the action.
std::vector<std::string> prefixes_of(const Action& action);

// Returns the revisions of the keys that the action depends on. The action is refused if they
// change before it runs. The action's `value`, `reason` and `seen` do not affect the result. For a
// task, use TaskQueueRecord::failed_at instead, because tasks are not cached.
std::vector<std::int64_t> seen_in(const KeyCache& cached, const Action& action);
// Returns compares that succeed only if these instances and their overrides still match the cache.
std::vector<Compare> guard_of_host(const KeyCache& cached,
                                   const std::vector<InstancePointer>& instances);
// Returns Action::seen for an action on a host: one digest of the revisions of all its instances.
std::vector<std::int64_t> seen_of_host(const KeyCache& cached,
                                       const std::vector<InstancePointer>& instances);
// Returns Action::seen for silencing a problem: one digest of what the problem affects.
std::vector<std::int64_t> seen_of_problem(const Finding& finding);
std::vector<InstancePointer> instances_on(const StoreState& state, const HostTarget& target);

// Returns compares that succeed only if the action's keys still have the revisions in `seen`. The
// list is empty for host and silence actions. Fails with invalid_argument if the action is invalid.
Result<std::vector<Compare>> guard_of(const Action& action);

// Warns if the action would empty a service, miss a leader or end a rollout's drain.
std::string warning_for(const StoreState& state, const KeyCache& cached, const Action& action);

// Returns the arguments of the equivalent `conclave` command. If they contain "--", put any further
// flags before the "--". Call this only for an action that guard_of() has accepted.
std::vector<std::string> command_of(const Action& action);

}  // namespace conclave::console
