#include "conclave/rollout/summary.h"

#include <functional>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/rollout/plan/windows.h"
#include "conclave/rollout/status/status.h"
#include "conclave/rollout/stored/host_reports.h"

namespace conclave {
namespace {

constexpr std::int64_t kClockToleranceMs = 60'000;
constexpr std::int64_t kLongPermitMs = 86'400'000;

std::string remedy(const std::string& when, const std::string& verb,
                   const std::vector<std::string>& names,
                   const std::vector<AdvisedFlag>& flags = {}) {
  return formatted("; {}, run {}", when, advised_command("rollout " + verb, names, flags));
}

// Suggest `release` first: a retired host is never upgraded, although the rollout may succeed.
std::string remedy_for_permit(const RolloutState& state, const std::string& host) {
  return remedy("if it was re-imaged", "release", {state.name, host}) +
         (state.plan.is_standing() ? "" : " and then retry") +
         remedy("if it is gone for good", "retire", {state.name, host});
}

std::string remedy_for_stop(const RolloutState& state) {
  if (state.plan.is_standing()) return remedy("to go on all the same", "forgive", {state.name});
  return remedy("if the version is good", "forgive", {state.name}) +
         remedy("to start a better version", "start", {state.name}, {{"--version", "VERSION"}});
}

// If any host matches, calls `report` with the first match and the number of matches. `report` must
// add one finding, whose subjects become the matching hosts and the version.
void if_any_host(summary::Summary& out, const RolloutState& state, const auto& matches,
                 const auto& report) {
  const auto first = std::ranges::find_if(state.hosts, matches);
  if (first == state.hosts.end()) return;
  report(*first, std::ranges::count_if(state.hosts, matches));
  for (const RolloutHost& host : state.hosts) {
    if (std::invoke(matches, host)) out.add_subject(host.id);
  }
  if (!state.plan.version.empty()) out.add_subject("version " + state.plan.version);
}

bool is_silent(const RolloutHost& host) {
  return host.silent_since_ms != 0;
}

// Reports hosts that are blocked, have postponed their upgrade, have stopped asking, or have held a
// permit without a deadline for more than a day.
void add_host_findings(summary::Summary& out, const RolloutState& state, std::int64_t now_ms) {
  const auto holds_long = [now_ms](const RolloutHost& host) {
    return host.state == RolloutHost::State::running && host.deadline_ms == 0 &&
           now_ms - host.since_ms >= kLongPermitMs;
  };
  if_any_host(out, state, holds_long, [&](const RolloutHost& host, std::int64_t count) {
    out.problem("held_long",
                summary::first_and_more(host.id, count, "has", "have") +
                    " held a permit for more than a day" + remedy_for_permit(state, host.id),
                host.since_ms);
  });
  const auto is_blocked = [&state](const RolloutHost& host) {
    return state.outcome == RolloutState::Outcome::under_way && !host.held &&
           (host.activity == name_of(RolloutReason::group_short) ||
            host.activity == name_of(RolloutReason::no_drain_host));
  };
  if_any_host(out, state, is_blocked, [&](const RolloutHost& host, std::int64_t count) {
    // Report a notice instead of a problem during the first minute, because a machine that has just
    // been upgraded may need time to catch up.
    const std::string who = host.is_reason_current
                                ? summary::first_and_more(host.id, count, "is", "are")
                                : summary::first_and_more(host.id, count, "was", "were");
    out.findings.push_back({now_ms - host.activity_since_ms >= kClockToleranceMs, "blocked",
                            who + " " + host.note, host.activity_since_ms});
  });
  if_any_host(out, state, is_silent, [&](const RolloutHost& host, std::int64_t count) {
    out.problem("silent",
                summary::first_and_more(host.id, count, "has", "have") + " stopped asking" +
                    remedy("if it is gone for good", "retire", {state.name, host.id}),
                host.silent_since_ms);
  });
  if (state.also_admissible == rollout::kNeededByCanaries) {
    out.notice("canary_refused",
               "cannot spare a canary, so any drained host that it needs may go next");
  }
  const auto postpones = [](const RolloutHost& host) {
    return host.postponed_since_ms != 0 && host.state < RolloutHost::State::skipped;
  };
  if_any_host(out, state, postpones, [&](const RolloutHost& host, std::int64_t count) {
    out.notice(
        "postponed",
        summary::first_and_more(host.id, count, "has put its turn off", "have put their turns off"),
        host.postponed_since_ms);
  });
}

void add_obstacle_findings(summary::Summary& out, const RolloutState& state) {
  if (!state.obstacles.empty()) {
    const std::string& why = state.obstacles.front().text;
    out.line.emplace_back("; " + why.substr(0, why.find(": ")));
  }
  for (const RolloutRefusal& obstacle : state.obstacles) {
    if (obstacle.reason == RolloutReason::stopped) {
      out.problem("stopped", obstacle.text + remedy_for_stop(state));
      out.add_subject(state.plan.version);
      out.add_origin("the number of failures", state.failures);
      for (const RolloutHost& host : state.hosts) {
        if (host.state == RolloutHost::State::failed) out.add_origin(host.id);
      }
    }
    if (obstacle.reason == RolloutReason::not_listed) out.problem("list_lost", obstacle.text);
    if (obstacle.reason == RolloutReason::paused) out.notice("paused", obstacle.text);
    if (obstacle.reason == RolloutReason::aborted) out.notice("aborted", obstacle.text);
    if (obstacle.reason == RolloutReason::waves_over && state.waiting > 0 &&
        state.outcome != RolloutState::Outcome::stopped) {
      out.problem("waves_over", obstacle.text + remedy("to do that", "set", {state.name},
                                                       {{"--waves", "WAVES"}}));
      out.add_origin("version " + state.plan.version);
    }
    // Too few instances are up. Report a problem if a host has requested a permit, or an instance
    // is down or lost. Otherwise report a notice, as the remaining hosts might not run the service.
    if (obstacle.reason == RolloutReason::keep_up && state.shortage && state.shortage->blocks) {
      const bool has_asked =
          state.waiting > 0 ||
          std::ranges::contains(state.hosts, name_of(obstacle.reason), &RolloutHost::activity);
      out.findings.push_back({has_asked || !state.shortage->causes.empty(), "blocked",
                              "is blocked by " + obstacle.text});
      out.add_subject("--keep-up " + state.shortage->service);
      for (const auto& [service, least] : state.plan.keep_up) {
        const auto up = state.instances_up_by_service.find(service);
        if (up == state.instances_up_by_service.end()) continue;
        if (up->second <= least || service == state.shortage->service)
          out.add_origin("--keep-up " + service, -up->second);
      }
    }
  }
}

void add_rollout_findings(summary::Summary& out, const RolloutState& state, std::int64_t now_ms) {
  using State = RolloutHost::State;
  using summary::first_and_more;
  add_obstacle_findings(out, state);
  if_any_host(out, state, &RolloutHost::recheck_overdue, [&](const RolloutHost& host, auto count) {
    out.problem("recheck_overdue",
                first_and_more(host.id, count, "has not reported its recheck",
                               "have not reported their rechecks") +
                    remedy("to do without it", "skip", {state.name, host.id}),
                host.deadline_ms);
  });
  const auto is_overdue = [](const RolloutHost& host) { return host.state == State::overdue; };
  if_any_host(out, state, is_overdue, [&](const RolloutHost& host, auto count) {
    out.problem(
        "overdue",
        first_and_more(host.id, count, "is overdue", "are overdue") +
            (host.activity == rollout::kRebootingActivity ? ", and waits for a reboot" : "") +
            remedy_for_permit(state, host.id),
        host.deadline_ms);
  });
  // Also check deadlines against the wall clock. etcd restarts lease TTLs when its Raft leader
  // changes, which extends the store's timers, and a single read cannot detect the extension.
  const auto is_slow = [now_ms](const RolloutHost& host) {
    return host.state == State::running && host.deadline_ms != 0 &&
           now_ms >= host.deadline_ms + kClockToleranceMs;
  };
  if_any_host(out, state, is_slow, [&](const RolloutHost& host, auto /*count*/) {
    out.problem("late",
                host.id + " is past its deadline by the clocks, but the store's timer still runs",
                host.deadline_ms);
  });
  const auto has_failed = [](const RolloutHost& host) { return host.state == State::failed; };
  if_any_host(out, state, has_failed, [&](const RolloutHost& host, auto /*count*/) {
    out.problem("failed",
                first_and_more(host.id, state.failed, "has failed", "have failed") +
                    remedy("after its repair", "retry", {state.name, host.id}),
                host.since_ms);
  });
  if_any_host(out, state, &RolloutHost::uncovered, [&](const RolloutHost& host, auto count) {
    out.problem("uncovered",
                first_and_more(host.id, count, "is", "are") +
                    " exempt from --keep-up, because --drain-host matches no instance",
                host.since_ms);
  });
  const auto is_restored = [](const auto& h) { return h.activity == rollout::kRestoredActivity; };
  if_any_host(out, state, is_restored, [&](const RolloutHost& host, auto count) {
    out.problem("restored", first_and_more(host.id, count, "has", "have") +
                                " a permit from before a restore, and may be drained for nothing; "
                                "to settle that, start its run");
  });
  add_host_findings(out, state, now_ms);
  if_any_host(out, state, &RolloutHost::never_asked, [&](const RolloutHost& host, auto count) {
    out.notice("never_asked",
               first_and_more(host.id, count, "has never asked", "have never asked"));
  });
}

}  // namespace

std::int64_t RolloutRecord::find_windows(std::int64_t now_ms) {
  const auto windows = rollout::Windows::parse(state.plan.windows, state.plan.blackouts);
  if (!windows) return 0;
  const rollout::Windows::Span span = windows->at(now_ms);
  if (span.until_ms == 0) return 0;
  if (span.open) window_closes = windows->text(span.until_ms);
  next_window_ms = span.open ? windows->at(span.until_ms).until_ms : span.until_ms;
  if (next_window_ms != 0) next_window = windows->text(next_window_ms);
  return span.until_ms;
}

summary::Summary summarize(RolloutRecord rollout, std::int64_t now_ms) {
  using summary::Count;
  using Outcome = RolloutState::Outcome;
  const RolloutState& state = rollout.state;
  const RolloutPlan& plan = state.plan;
  const std::string done =
      formatted(": {}{} done", state.done, plan.fleet > 0 ? formatted(" of {}", plan.fleet) : "");
  const std::int64_t silent = std::ranges::count_if(state.hosts, is_silent);
  summary::Summary out{
      .line = {summary::Name{plan.version}, plan.is_standing() ? "standing" : done,
               Count{state.running, "running"}, Count{state.waiting, "waiting"},
               Count{state.failed, "failed"}, Count{state.skipped, "skipped"}},
      .fields = {{"version", plan.version},
                 {"outcome", std::string(name_of(state.outcome))},
                 {"paused", state.paused},
                 {"fleet", plan.fleet},
                 {"done", state.done},
                 {"running", state.running},
                 {"waiting", state.waiting},
                 {"failed", state.failed},
                 {"skipped", state.skipped},
                 {"overdue", rollout.overdue()},
                 {"silent", silent}},
      .gauges = {rollout.overdue(), state.outcome == Outcome::stopped ? 1 : 0, state.paused ? 1 : 0,
                 state.failed, state.done, silent},
      // Refresh even if the rollout's keys do not change. The estimated end moves with time, and
      // the service instances that the plan requires can go up or down.
      .next_change_ms = now_ms + (plan.keep_up.empty() ? 60'000 : 2'000)};
  if (state.outcome != Outcome::succeeded) add_rollout_findings(out, state, now_ms);
  const auto pause =
      std::ranges::find(state.obstacles, RolloutReason::paused, &RolloutRefusal::reason);
  if (state.outcome == Outcome::succeeded && pause != state.obstacles.end())
    out.notice("paused", pause->text + "; the next version will wait too");
  // A rollout can succeed without an unlisted host, so show this notice even after a success.
  const auto is_unlisted = [&plan](const RolloutHost& host) {
    return !plan.hosts.empty() && !host.held && host.activity == name_of(RolloutReason::not_listed);
  };
  if_any_host(out, state, is_unlisted, [&](const RolloutHost& host, std::int64_t count) {
    out.notice("not_listed",
               summary::first_and_more(host.id, count, "is", "are") + " not in the list of hosts" +
                   (plan.is_standing() ? "" : ", and will not get " + plan.version) +
                   remedy("to change the list", "set", {state.name}, {{"--hosts", "FILE"}}),
               host.activity_since_ms);
  });
  if (!state.warnings.empty()) {
    const RolloutState::Warning& first = state.warnings.front();
    out.problem("warning",
                summary::first_and_more(first.host, std::ssize(state.warnings), "warns", "warn") +
                    " that " + first.text + remedy("to dismiss that", "forgive", {state.name}),
                first.since_ms);
    // Warnings are free text, so treat each run's warning as a separate subject.
    for (const RolloutState::Warning& one : state.warnings)
      out.add_subject(formatted("run {} of {}", one.since_ms, one.host));
  }
  out.changes_at(rollout.find_windows(now_ms), now_ms);
  for (const RolloutHost& host : state.hosts) out.changes_at(host.deadline_ms, now_ms);
  for (const RolloutRefusal& obstacle : state.obstacles) out.changes_at(obstacle.until_ms, now_ms);
  out.state = std::move(rollout);
  return out;
}

Result<summary::Summary> read_rollout_summary(Store& store, const std::string& name,
                                              const summary::Summary* earlier,
                                              std::int64_t now_ms) {
  const auto timers = earlier != nullptr ? earlier->as<RolloutRecord>().timers
                                         : std::make_shared<rollout::SeenTimers>();
  Result<RolloutState> state = rollout::read_state(store, name, *timers);
  if (!state) return state.error();
  return summarize(RolloutRecord{.state = *std::move(state), .timers = timers}, now_ms);
}

}  // namespace conclave
