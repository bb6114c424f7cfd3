#include "conclave/console/acting/action.h"

#include <algorithm>
#include <functional>

#include "conclave/base/printing.h"
#include "conclave/base/text/numbers.h"
#include "conclave/console/acting/silencing.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/stored/entries.h"
#include "conclave/semaphore/entries.h"
#include "conclave/tasks/entries.h"

namespace conclave::console {
namespace {

using ActionKind = Action::Kind;

// These actions compare the key's create revision, because a holder may rewrite its key's value.
bool is_about_turn(const Action& action) {
  return action.kind <= ActionKind::hand_over;
}

std::vector<std::string> guarded_keys(const Action& action) {
  if (action.kind <= ActionKind::release) return {action.key};
  if (action.kind == ActionKind::forget) return {semaphore::Keys(action.name).run(action.target)};
  if (action.kind <= ActionKind::unfreeze) return {semaphore::Keys(action.name).limit};
  if (action.kind == ActionKind::retry_task)
    return {tasks::Keys(action.name).failed(action.target)};
  if (action.is_about_host()) return {};
  if (action.kind >= ActionKind::drain) {
    return {registry::instance_key(action.name, action.target),
            registry::override_key(action.name, action.target)};
  }
  const rollout::Keys keys(action.name);
  if (action.kind <= ActionKind::abort) return {keys.plan};
  if (action.kind <= ActionKind::forgive) return {keys.plan, keys.failures};
  return {keys.plan, rollout::Keys::of(keys.holders, action.target),
          rollout::Keys::of(keys.records, action.target)};
}

Result<void> check_action_value(const Action& action) {
  if (action.kind == ActionKind::set_limit) {
    const Result<Share> limit = Share::parse("the limit", action.value);
    if (!limit) return limit.error();
  }
  const bool keeps_weight = action.kind == ActionKind::clear && !action.value.empty();
  if (action.kind != ActionKind::set_weight && !keeps_weight) return {};
  const auto weight = parse_integer<std::int64_t>(action.value);
  if (!weight) return Error{Errc::invalid_argument, "the weight must be a number from 0 to 256"};
  return InstanceOverride{.weight = weight}.check();
}

struct CommandParts {
  std::vector<std::string> verb{};
  std::vector<std::string> operands{};
  std::string flag{};
  std::optional<std::string> value{};
};

CommandParts silence_command_parts(const Action& action) {
  const std::vector<std::string> words = ProblemId::of_key(action.key).value().words();
  if (action.kind == ActionKind::unsilence) return {{"silence", "expire"}, words};
  return {{"silence", "add"}, words, "--duration", action.value};
}

CommandParts command_parts(const Action& action) {
  if (action.is_about_silence()) return silence_command_parts(action);
  const std::string& name = action.name;
  switch (action.kind) {
    case ActionKind::break_lock:
      return {{"lock"}, {name}, "--break", std::to_string(action.seen.front())};
    case ActionKind::hand_over:
      return {{"elect"}, {name}, "--hand-over", action.target};
    case ActionKind::release:
      return {{"semaphore"}, {name}, "--release", action.target};
    case ActionKind::forget:
      return {{"semaphore"}, {name}, "--forget", action.target};
    case ActionKind::freeze:
      return {{"semaphore"}, {name}, "--freeze"};
    case ActionKind::release_host:
      return {{"rollout", "release"}, {name, action.target}};
    case ActionKind::set_limit:
      return {{"semaphore"}, {name}, "--set-limit", action.value};
    case ActionKind::unfreeze:
      return {{"semaphore"}, {name}, "--unfreeze"};
    case ActionKind::retry_task:
      return {{"tasks", "retry"}, {name, action.target}};
    case ActionKind::drain:
      return {{"override"}, {name, action.target}, "--status", "draining"};
    case ActionKind::set_weight:
      return {{"override"}, {name, action.target}, "--weight", action.value};
    case ActionKind::clear:
      return {{"override"}, {name, action.target}, "--clear"};
    case ActionKind::drain_host:
    case ActionKind::clear_host:
      return {{"override"}, {}, "--host", name};
    default:
      break;
  }
  const std::string order(enumerator_name(action.kind));
  CommandParts parts{{"rollout", order}, {name}};
  if (action.kind >= ActionKind::hold) parts.operands.push_back(action.target);
  return parts;
}

}  // namespace

std::optional<Action::Kind> action_kind(std::string_view name) {
  return enumerator_named<ActionKind>(name);
}

std::vector<std::string> prefixes_of(const Action& action) {
  if (action.is_about_silence()) return {action.key};
  if (action.kind == ActionKind::break_lock) return kLockRecipe.prefixes_of(action.name);
  if (action.kind == ActionKind::hand_over) return kElectionRecipe.prefixes_of(action.name);
  if (action.kind <= ActionKind::unfreeze) return kSemaphoreRecipe.prefixes_of(action.name);
  if (action.kind == ActionKind::retry_task) return kTaskQueueRecipe.prefixes_of(action.name);
  if (action.kind == ActionKind::retire) {
    // The host's drains may be in any service or election.
    return {rollout::Keys(action.name).root, registry::registry_prefix(),
            std::string(roots::kElections)};
  }
  if (action.kind < ActionKind::drain) return kRolloutRecipe.prefixes_of(action.name);
  if (action.is_about_host()) return {registry::registry_prefix()};
  return {registry::instance_prefix(action.name, action.target)};
}

std::vector<std::int64_t> seen_in(const KeyCache& cached, const Action& action) {
  std::vector<std::int64_t> seen;
  for (const std::string& key : guarded_keys(action)) {
    const KeyValue& kv = cached.entry(key);
    seen.push_back(is_about_turn(action) ? kv.create_revision : kv.mod_revision);
  }
  return seen;
}

std::vector<Compare> guard_of_host(const KeyCache& cached,
                                   const std::vector<InstancePointer>& instances) {
  std::vector<Compare> guard;
  guard.reserve(2 * instances.size());
  for (const InstancePointer& one : instances) {
    const Action drain{ActionKind::drain, one->instance.service, one->instance.id};
    for (const std::string& key : guarded_keys(drain)) {
      guard.push_back(modified_at(key, cached.entry(key).mod_revision));
    }
  }
  return guard;
}

std::vector<std::int64_t> seen_of_host(const KeyCache& cached,
                                       const std::vector<InstancePointer>& instances) {
  std::string all;
  for (const Compare& compare : guard_of_host(cached, instances)) {
    all.append(compare.key).append(std::to_string(compare.number)).push_back(' ');
  }
  return {static_cast<std::int64_t>(std::hash<std::string>()(all) >> 1)};
}

std::vector<std::int64_t> seen_of_problem(const Finding& finding) {
  return {static_cast<std::int64_t>(finding.subjects_digest >> 1)};
}

std::vector<InstancePointer> instances_on(const StoreState& state, const HostTarget& target) {
  std::vector<InstancePointer> found;
  for (const auto& [service, id] : target.instances) {
    const auto* const record = state.find<ServiceRecord>(Section::services, service);
    if (record == nullptr) continue;
    if (InstancePointer one = record->view->find(id)) found.push_back(std::move(one));
  }
  return found;
}

std::string warning_for(const StoreState& state, const KeyCache& cached, const Action& action) {
  if (action.kind < ActionKind::drain || action.is_about_silence()) return {};
  if (action.kind == ActionKind::set_weight && std::stoll(action.value) != 0) return {};
  CachedStore store(cached);
  Result<HostTarget> target = HostTarget{"", {{action.name, action.target}}};
  if (action.is_about_host()) target = find_target(store, action.name);
  if (!target) return {};
  if (action.kind == ActionKind::clear || action.kind == ActionKind::clear_host) {
    const std::vector<std::string> all = rollout_warnings(store, *target);
    return all.empty() ? "" : "The upgrade has not succeeded here: " + all.front() + ".";
  }
  const auto is_drained = [&](const InstancePointer& one) {
    const Instance& instance = one->instance;
    const KeyValue& kv = cached.entry(registry::instance_key(instance.service, instance.id));
    return std::ranges::contains(target->instances, InstanceName{instance.service, instance.id}) &&
           !(action.is_about_host() && registry::is_election_entry({.id = instance.id}, kv));
  };
  std::string services;
  for (const auto& [name, item] : state[Section::services]) {
    const auto available = item.as<ServiceRecord>().view->available();
    if (available.empty() || !std::ranges::all_of(available, is_drained)) continue;
    services.append(services.empty() ? "" : ", ").append(name);
  }
  if (!services.empty())
    return "This takes the last instance of " + services + " out of service. Requests will fail.";
  const auto drained = action.is_about_host() ? check_no_leader(store, *target) : Result<void>();
  return drained ? "" : drained.error().message + ".";
}

Result<std::vector<Compare>> guard_of(const Action& action) {
  if (action.is_about_silence()) {
    if (!ProblemId::of_key(action.key))
      return Error{Errc::invalid_argument, "the action names no problem that can be silenced"};
    const auto duration = silence_duration(action.value);
    if (action.kind == ActionKind::silence && !duration) return duration.error();
    return std::vector<Compare>();
  }
  if (action.name.empty()) return Error{Errc::invalid_argument, "the action names nothing"};
  if (Result<void> good = check_action_value(action); !good) return good.error();
  const std::vector<std::string> keys = guarded_keys(action);
  const Error unguarded{Errc::invalid_argument, "the action does not say what the page showed"};
  if (action.seen.size() != std::max<std::size_t>(keys.size(), 1)) return unguarded;
  std::vector<Compare> guard;
  guard.reserve(keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (!keys[i].starts_with(prefixes_of(action).front())) return unguarded;
    guard.push_back(is_about_turn(action) ? created_at(keys[i], action.seen[i])
                                          : modified_at(keys[i], action.seen[i]));
  }
  // The page can have shown the item only if the item's first key existed. For `clear`, check the
  // second key (the override), because an override may outlive its instance.
  if (action.seen.at(action.kind == ActionKind::clear ? 1 : 0) <= 0) return unguarded;
  return guard;
}

std::vector<std::string> command_of(const Action& action) {
  const CommandParts parts = command_parts(action);
  // A name from the store is untrusted, and must not become a flag if it begins with a dash.
  const auto is_like_flag = [](const std::string& word) { return word.starts_with('-'); };
  const bool are_operands_last = std::ranges::any_of(parts.operands, is_like_flag);
  std::vector<std::string> words = parts.verb;
  const auto add_flag = [&](const std::string& flag, const std::optional<std::string>& value) {
    const bool is_joined = value && is_like_flag(*value);
    words.push_back(is_joined ? flag + "=" + value.value() : flag);
    if (value && !is_joined) words.push_back(*value);
  };
  if (!are_operands_last) words.append_range(parts.operands);
  if (!parts.flag.empty()) add_flag(parts.flag, parts.value);
  if (action.kind == ActionKind::clear_host) add_flag("--clear", std::nullopt);
  if (action.kind == ActionKind::clear && !action.value.empty()) add_flag("--weight", action.value);
  if (action.kind == ActionKind::silence) {
    // `silence add` sees a problem of a vanished election or service only with --expect-*.
    if (action.key.ends_with("/no_leader")) add_flag("--expect-elections", parts.operands.at(1));
    if (action.key.ends_with("/no_instance")) add_flag("--expect-services", parts.operands.at(1));
  }
  if (!action.reason.empty()) add_flag("--reason", action.reason);
  if (are_operands_last) {
    words.emplace_back("--");
    words.append_range(parts.operands);
  }
  return words;
}

}  // namespace conclave::console
