#include "conclave/runner/policies/election_setup.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "conclave/base/os/host_identity.h"
#include "conclave/base/text/display.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/own_origin.h"
#include "conclave/runner/policies/registration.h"

namespace conclave::runner {
namespace {

constexpr std::chrono::minutes kDefaultHookTimeout(1);
// All leaders share one instance id, so the registry cannot list two, not even after --break.
constexpr const char* kLeaderInstanceId = "leader";
// Tells a monitor which report lines it may print, since an unknown line counts as an error.
constexpr const char* kHookProtocol = "3";

bool is_remembered(const ElectionRequest& request) {
  return !request.hooks.on_leader.empty() || !request.hooks.on_follower.empty() ||
         !request.hooks.on_demote.empty() || !request.priority_from.empty() ||
         request.candidate.never_leads || request.failsafe_address;
}

bool needs_hook_guardian(const ElectionRequest& request) {
  return is_remembered(request) || request.candidate.stays() || request.has_check() ||
         !request.hooks.before_hand_over.empty() || !request.hooks.on_detach.empty() ||
         request.hook_timeout || request.follow_timeout || request.service;
}

Result<election::Announcement> announcement_of(const std::string& service, const std::string& id,
                                               const std::string& address) {
  const Instance instance{.service = service, .id = id, .address = address};
  if (const Result<void> good = instance.check(); !good) {
    return Error{Errc::invalid_argument,
                 "--register takes a service, and VALUE as its address: " + good.error().message};
  }
  return election::Announcement{registry::instance_key(service, id),
                                registry::encode(instance, {}, registry::own_origin(instance))};
}

Result<std::vector<ServiceWatch>> prepare_watches(const ElectionRequest& request,
                                                  std::span<char> command_line) {
  std::vector<ServiceWatch> watches;
  CheckOptions options = request.check;
  options.takes_reports = true;
  Result<CheckRun> check = prepare_check_run(options, command_line);
  if (!check) return check.error();
  if (*check) watches.push_back({.check = *std::move(check)});
  for (const FolderWatch& folder : request.folders) {
    options.checks.clear();
    if (!folder.check.empty()) options.checks.emplace_back(folder.check);
    check = prepare_check_run(options, command_line);
    if (!check) return check.error();
    ServiceWatch& watch = watches.emplace_back(
        ServiceWatch{.prefix = request.folders.size() > 1 ? printable(folder.name) + ": " : "",
                     .check = *std::move(check),
                     .gives_position = folder.gives_position});
    if (folder.monitor.empty() || (!watch.check && !watch.gives_position)) continue;
    auto monitor = Monitor::prepare(folder.monitor, watch.prefix + "the monitor",
                                    request.with_hook_variables({}), command_line);
    if (!monitor) return monitor.error();
    watch.monitor.emplace(*std::move(monitor));
  }
  return watches;
}

}  // namespace

bool ElectionRequest::has_check() const {
  return check.has_check() ||
         std::ranges::any_of(folders, [](const FolderWatch& each) { return !each.check.empty(); });
}

Variables ElectionRequest::with_hook_variables(Variables variables) const {
  std::erase_if(variables, [](const auto& each) { return each.first == "CONCLAVE_ELECTION_NAME"; });
  variables.emplace_back("CONCLAVE_ELECTION_NAME", candidate.name);
  variables.emplace_back("CONCLAVE_VALUE", candidate.value);
  variables.emplace_back("CONCLAVE_COPIES", std::to_string(std::max<std::int64_t>(*copies, 1)));
  variables.emplace_back("CONCLAVE_NEVER_LEAD", candidate.never_leads ? "1" : "0");
  variables.emplace_back("CONCLAVE_HOOK_PROTOCOL", kHookProtocol);
  return variables;
}

Result<election::CandidateConfig> candidate_config(const SupervisorOptions& options,
                                                   const ElectionRequest& request) {
  election::CandidateConfig config = request.candidate;
  const bool has_hook_guardian = needs_hook_guardian(request);
  config.process = HolderInfo::of_this_process({});
  config.fingerprint = own_fingerprint();
  config.rank_changes = !request.priority_from.empty();
  if (config.rank_changes) config.rank.reset();
  config.initial.healthy = !request.has_check();
  // The check and --priority-from are told who leads, too.
  if (request.service || request.has_check() || config.rank_changes)
    config.service.follow_mode = election::FollowMode::informed;
  if (!request.hooks.on_follower.empty()) config.service.follow_mode = election::FollowMode::hook;
  if (has_hook_guardian || config.rank != 0 || config.preempts)
    config.on_refusal = election::OnRefusal::end;
  config.is_remembered = is_remembered(request);
  if (!config.is_remembered || config.has_no_service) config.heir.reset();
  config.on_copies = [copies = request.copies](std::int64_t number) { *copies = number; };
  config.on_copies(config.copies);
  config.service.has_prepare_hook = !request.hooks.before_hand_over.empty();
  config.service.cleans_up = !request.hooks.on_demote.empty();
  config.service.has_guardian = has_hook_guardian;
  config.service.may_pause = config.is_remembered && options.command.empty();
  config.service.has_command = !options.command.empty();
  config.ttl = options.ttl;
  config.requeue_delay = requeue_delay(options.ttl);
  if (has_hook_guardian || !options.command.empty()) {
    config.stop_margin = margins_for(options.ttl).terminate;
  }
  // The leader's priority may be one check interval older than that of the other candidates.
  config.patience = std::max<Duration>(config.patience, 2 * request.check.pace.interval);
  if (!request.service) return config;
  const auto as_leader = announcement_of(*request.service, kLeaderInstanceId, config.value);
  if (!as_leader) return as_leader.error();
  const auto as_follower =
      announcement_of(*request.service + "-replica", config.value, config.value);
  if (!as_follower) return as_follower.error();
  warn_of_unreachable(config.value);
  config.as_leader = *as_leader;
  config.as_follower = *as_follower;
  return config;
}

void set_deadline(election::CandidateConfig& config, SessionOptions& sessions,
                  const SupervisorOptions& options, bool has_hook_guardian, Instant now) {
  if (!options.timeout) return;
  config.first_campaign.only_if_free = options.timeout->count() <= 0;
  const auto timeout =
      config.first_campaign.only_if_free ? options.request_timeout : *options.timeout;
  config.first_campaign.deadline = now + timeout;
  if (has_hook_guardian) return;
  // Make opening the session time out before the deadline, so that the error names the cause.
  sessions.open_timeout =
      std::min(sessions.open_timeout, std::max(timeout, std::chrono::milliseconds(950)));
  config.first_campaign.deadline +=
      std::chrono::milliseconds(config.first_campaign.only_if_free ? 5000 : 50);
}

Result<CandidateProcesses> fork_for_candidate(const SupervisorOptions& options,
                                              const ElectionRequest& request) {
  CandidateProcesses processes;
  if (!needs_hook_guardian(request)) return processes;
  HookSetting setting = request.hooks;
  setting.command = options.command;
  setting.guard = options.guard;
  // Here COMMAND is a server, not a job, so its exit must lead to a failover at once.
  setting.guard.linger_after_success = KillSchedule::kLinger;
  const std::chrono::milliseconds timeout = request.hook_timeout.value_or(kDefaultHookTimeout);
  setting.rules = {.ttl = options.ttl,
                   .timeout = timeout,
                   .demotion_timeout = request.hook_timeout.value_or(options.ttl),
                   .has_command = !options.command.empty(),
                   .follow_timeout = request.follow_timeout.value_or(timeout)};
  // Fork the spare first: if a check's guardian is killed, all younger guardians are killed too.
  if (!request.hooks.on_demote.empty()) {
    auto spare = GuardedHooks::prepare(setting, options.command_line);
    if (!spare) return spare.error();
    processes.spare.emplace(*std::move(spare));
  }
  auto watches = prepare_watches(request, options.command_line);
  if (!watches) return watches.error();
  processes.watches = *std::move(watches);
  if (!request.priority_from.empty()) {
    auto source = ShellLine::prepare(request.priority_from,
                                     {.captures_output = true,
                                      .prints_errors_once = request.check.prints_errors_once,
                                      .takes_reports = true},
                                     options.command_line);
    if (!source) return source.error();
    processes.priority.emplace(*std::move(source));
  }
  auto hooks = GuardedHooks::prepare(setting, options.command_line);
  if (!hooks) return hooks.error();
  processes.hooks.emplace(*std::move(hooks));
  return processes;
}

}  // namespace conclave::runner
