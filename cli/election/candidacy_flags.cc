#include "conclave/cli/election/candidacy_flags.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "conclave/base/text/text.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/registry/address_warning.h"
#include "conclave/cli/turns/holding.h"
#include "conclave/registry/entries.h"

namespace conclave::cli {
namespace {

constexpr std::chrono::minutes kHookTimeout(1);
constexpr std::chrono::hours kLongestHookTimeout(8760);
// All leaders have one id, so the registry cannot name two, not even after --break.
constexpr const char* kLeaderInstanceId = "leader";

Result<election::Announcement> announcement_of(const std::string& service, const std::string& id,
                                               const std::string& address) {
  const Instance instance{.service = service, .id = id, .address = address};
  if (const Result<void> good = instance.check(); !good) {
    return Error{Errc::invalid_argument,
                 "--register takes a service, and VALUE as its address: " + good.error().message};
  }
  return election::Announcement{registry::instance_key(service, id),
                                registry::encode(instance, {})};
}

}  // namespace

const char* candidacy_flag(const Arguments& arguments) {
  if (arguments.is_set("stay")) return "stay";
  for (const char* flag : {"check", "priority-from", "register", "on-leader", "on-follower",
                           "on-demote", "hook-timeout"}) {
    if (arguments.has(flag)) return flag;
  }
  return nullptr;
}

Result<runner::HookSetting> hook_setting_of(const Arguments& arguments) {
  for (const char* flag : {"on-leader", "on-follower", "on-demote", "priority-from"}) {
    if (arguments.has(flag) && trimmed(arguments.text(flag)).empty()) {
      return Error{Errc::invalid_argument, std::string("--") + flag + " takes a shell line"};
    }
  }
  const auto ttl = ttl_of(arguments);
  if (!ttl) return ttl.error();
  const auto guard = guard_options(arguments);
  if (!guard) return guard.error();
  runner::HookRules rules{.ttl = *ttl,
                          .timeout = kHookTimeout,
                          .demotion_timeout = *ttl,
                          .has_command = !arguments.command.empty()};
  if (arguments.has("hook-timeout")) {
    const std::chrono::milliseconds timeout = arguments.duration("hook-timeout");
    if (timeout.count() <= 0 || timeout > kLongestHookTimeout) {
      return Error{Errc::invalid_argument, "--hook-timeout is longer than 0, and at most 8760h"};
    }
    rules.timeout = rules.demotion_timeout = timeout;
  }
  std::vector<std::string> identity = endpoints_of(arguments);
  std::ranges::sort(identity);
  identity.insert(identity.end(), arguments.operands.begin(), arguments.operands.end());
  return runner::HookSetting{.on_leader = arguments.text("on-leader"),
                             .on_follower = arguments.text("on-follower"),
                             .on_demote = arguments.text("on-demote"),
                             .command = arguments.command,
                             .guard = *guard,
                             .rules = rules,
                             .identity = joined(identity, "\n")};
}

Result<election::CandidateConfig> candidate_config_of(const Arguments& arguments, Duration ttl) {
  const bool is_changing = arguments.has("priority-from");
  if (is_changing && arguments.has("priority")) {
    return Error{Errc::invalid_argument, "--priority and --priority-from exclude each other"};
  }
  election::CandidateConfig config{
      .name = arguments.operands.at(0),
      .value = arguments.operands.at(1),
      .process = HolderInfo::of_this_process({}),
      .rank = is_changing ? election::Rank() : election::Rank(arguments.number("priority")),
      .changing = is_changing,
      .preempts = arguments.is_set("preempt"),
      .healthy = !arguments.has("check"),
      .awaits_rank = is_changing,
      .stays = arguments.is_set("stay"),
      .follows = arguments.has("on-follower") || arguments.has("register"),
      .needs_entry = true,
      .stop_margin = margins_for(ttl).terminate};
  // The leader's number may be one interval older than that of the others.
  config.patience = std::max<Duration>(config.patience, 2 * arguments.duration("check-interval"));
  if (arguments.has("timeout")) {
    config.only_if_free = arguments.duration("timeout").count() <= 0;
    config.deadline =
        BootClock::now() + arguments.duration(config.only_if_free ? "command-timeout" : "timeout");
  }
  if (!arguments.has("register")) return config;
  const std::string service = arguments.text("register");
  const auto as_leader = announcement_of(service, kLeaderInstanceId, config.value);
  if (!as_leader) return as_leader.error();
  const auto as_follower = announcement_of(service + "-replica", config.value, config.value);
  if (!as_follower) return as_follower.error();
  warn_of_unreachable(config.value);
  config.as_leader = *as_leader;
  config.as_follower = *as_follower;
  return config;
}

}  // namespace conclave::cli
