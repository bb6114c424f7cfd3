#include "conclave/cli/rollout/rollout_text.h"

#include <algorithm>
#include <chrono>
#include <ranges>
#include <utility>
#include <vector>

#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/cli/format/progress_bar.h"
#include "conclave/cli/format/text.h"
#include "conclave/registry/entries.h"
#include "conclave/rollout/plan/windows.h"

namespace conclave::cli {
namespace {

std::string rollout_title(const std::string& name, const std::string& version) {
  return version.empty() ? name : name + " " + version;
}

// Formats a duration in the flags' syntax, such as "30m" or "1h".
std::string plan_time_text(std::chrono::milliseconds time) {
  if (time.count() % 3'600'000 == 0) return std::to_string(time.count() / 3'600'000) + "h";
  if (time.count() % 60'000 == 0) return std::to_string(time.count() / 60'000) + "m";
  return go_duration(time);
}

std::vector<std::string> wave_texts(const RolloutPlan& plan) {
  return {std::from_range, plan.waves | std::views::transform(&Share::text)};
}

constexpr std::size_t kNamedHostsMax = 10;

std::string some_host_names(std::vector<std::string> ids) {
  const std::size_t more = ids.size() - std::min(ids.size(), kNamedHostsMax);
  ids.resize(ids.size() - more);
  return joined(ids, ", ") + (more > 0 ? formatted(" and {} more", more) : "");
}

std::int64_t host_total(const RolloutState& state) {
  return std::max(state.plan.fleet, state.done + state.skipped + state.failed + state.running);
}

Progress progress_of(const RolloutState& state) {
  return {state.done + state.skipped, state.failed, state.running, host_total(state)};
}

std::string plan_settings(const RolloutState& state) {
  const RolloutPlan& plan = state.plan;
  std::string text = "limit " + SemaphoreLimit{plan.limit, plan.zone_limit, plan.fleet}.text();
  text += formatted("; failures {} of {}", state.failures,
                    std::max<std::int64_t>(plan.failure_budget, 1));
  if (plan.deadline.count() != 0) text += "; deadline " + plan_time_text(plan.deadline);
  if (plan.release_overdue) text += ", then released";
  if (plan.ignore_groups) text += "; groups are ignored";
  if (!plan.hosts.empty()) text += formatted("; {} listed", plan.hosts.size());
  return text;
}

std::string wave_settings(const RolloutState& state) {
  const RolloutPlan& plan = state.plan;
  std::string text = formatted("wave {} of {}", state.wave, plan.wave_sizes().size());
  if (!plan.waves.empty()) text += " (" + joined(wave_texts(plan), ",") + ")";
  if (!plan.canaries.empty()) text += "; canaries " + joined(plan.canaries, ",");
  if (plan.soak.count() != 0) text += "; soak " + plan_time_text(plan.soak);
  if (plan.recheck) text += "; recheck";
  return text;
}

std::string rollout_host_line(const RolloutHost& host, const RolloutPlan& plan,
                              const rollout::Windows& clock) {
  std::string text(name_of(host.state));
  text.resize(9, ' ');
  text += host.id;
  if (!host.address.empty()) text += " (" + host.address + ")";
  if (!host.zone.empty()) text += " in " + host.zone;
  if (host.holds_permit && host.version != plan.version) text += ", with " + host.version;
  if (host.since_ms != 0) text += ", since " + clock.text(host.since_ms);
  if (host.holds_permit && host.state != RolloutHost::State::running) text += ", holds its permit";
  if (host.held) text += ", held";
  if (host.never_asked) text += ", has never asked";
  if (host.never_asked && !plan.is_standing()) text += " for " + plan.version;
  if (!host.note.empty()) text += ": " + host.note;
  if (host.holds_permit && host.state != RolloutHost::State::failed && !host.activity.empty()) {
    text = with_detail(text, " (since " + clock.text(host.activity_since_ms) + ")");
  }
  if (host.postponed_since_ms != 0 && host.activity != "postponed") {
    text =
        with_detail(text, "; it has put its turn off since " + clock.text(host.postponed_since_ms));
  }
  return text;
}

// Repeat "nobody is admitted" on each line, because scripts search for that phrase.
std::string obstacle_line(const RolloutState& state, const RolloutRefusal& why) {
  std::string line = "nobody is admitted: " + why.text;
  std::vector<std::string> exceptions;
  if (!state.admissible.empty()) exceptions.push_back(some_host_names(state.admissible));
  if (!state.also_admissible.empty()) exceptions.push_back(state.also_admissible);
  return exceptions.empty() ? line : "apart from " + joined(exceptions, " and ") + ", " + line;
}

std::string why_unreadable(const std::string& service) {
  return "this user may not read that service ('" + full_key(registry::service_prefix(service)) +
         "')";
}

// Returns the --keep-up services that the user may not read. They might block the rollout.
std::vector<std::string> unreadable_services(const RolloutState& state) {
  std::vector<std::string> services;
  for (const RolloutPlan::KeepUp& kept : state.plan.keep_up) {
    if (!state.instances_up_by_service.contains(kept.service)) services.push_back(kept.service);
  }
  return services;
}

std::string keep_up_line(const RolloutState& state, const RolloutPlan::KeepUp& kept) {
  const std::string rule = formatted("keep-up {}={}; ", kept.service, kept.instances);
  const auto up = state.instances_up_by_service.find(kept.service);
  if (up != state.instances_up_by_service.end()) return formatted("{}{} up", rule, up->second);
  return rule + "unknown, because " + why_unreadable(kept.service);
}

Json keep_up_json(const RolloutPlan::KeepUp& kept) {
  return Json::object().add("service", kept.service).add("instances", kept.instances);
}

Json rollout_plan_json(const RolloutPlan& plan) {
  return Json::object()
      .add("fleet", plan.fleet)
      .add("limit", plan.limit.text())
      .add("zone_limit", plan.zone_limit ? Json(plan.zone_limit->text()) : Json())
      .add("waves", Json::array(wave_texts(plan)))
      .add("canaries", Json::array(plan.canaries))
      .add("soak_ms", plan.soak.count())
      .add("failure_budget", plan.failure_budget)
      .add("deadline_ms", plan.deadline.count())
      .add("on_overdue", plan.release_overdue ? "release" : "hold")
      .add("windows", Json::array(plan.windows))
      .add("blackouts", Json::array(plan.blackouts))
      .add("keep_up", Json::array(plan.keep_up, keep_up_json))
      .add("recheck", plan.recheck)
      .add("listed", std::ssize(plan.hosts))
      .add("ignore_groups", plan.ignore_groups);
}

Json rollout_host_json(const RolloutHost& host) {
  return Json::object()
      .add("id", host.id)
      .add("zone", host.zone)
      .add("state", name_of(host.state))
      .add("holds_permit", host.holds_permit)
      .add("held", host.held)
      .add("version", host.version)
      .add("note", host.note)
      .add("since_ms", host.since_ms)
      .add("deadline_ms", host.deadline_ms)
      .add("address", host.address)
      .add("never_asked", host.never_asked)
      .add("uncovered", host.uncovered)
      .add("recheck_overdue", host.recheck_overdue)
      .add("activity", host.activity)
      .add("activity_since_ms", host.activity_since_ms)
      .add("postponed_since_ms", host.postponed_since_ms)
      .add("is_reason_current", host.is_reason_current)
      .add("silent_since_ms", host.silent_since_ms)
      .add("output", host.output);
}

Json rollout_success_json(const RolloutState::Success& success) {
  return Json::object().add("host", success.host).add("ended_ms", success.ended_ms);
}

Json rollout_obstacle_json(const RolloutRefusal& obstacle) {
  return Json::object()
      .add("reason", name_of(obstacle.reason))
      .add("text", obstacle.text)
      .add("until_ms", obstacle.until_ms);
}

}  // namespace

std::string rollout_line(const RolloutState& state) {
  std::string text = rollout_title(state.name, state.plan.version) + ": ";
  if (state.plan.is_standing()) {
    text += "standing";
  } else {
    text += std::to_string(state.done);
    if (state.plan.fleet > 0) text += formatted(" of {}", state.plan.fleet);
    text += " done";
  }
  for (const auto& [count, word] :
       {std::pair(state.running, " running"), std::pair(state.waiting, " waiting"),
        std::pair(state.failed, " failed"), std::pair(state.skipped, " skipped")}) {
    if (count != 0) text.append(", ").append(std::to_string(count)).append(word);
  }
  if (state.paused) text += "; paused";
  if (state.outcome == RolloutState::Outcome::some_failed) {
    text += "; ended with failures";
  } else if (state.outcome != RolloutState::Outcome::under_way) {
    text.append("; ").append(name_of(state.outcome));
  }
  return printable(text) + "\n";
}

std::string rollout_text(const RolloutState& state) {
  const RolloutPlan& plan = state.plan;
  Result<rollout::Windows> clock = rollout::Windows::parse(plan.windows, {});
  if (!clock) clock = rollout::Windows::parse({}, {});
  std::string text = rollout_line(state);
  const auto add = [&text](std::string line) {
    text.append("  ").append(printable(std::move(line))).append("\n");
  };
  if (!plan.is_standing() && plan.fleet > 0) {
    add(progress_of(state).bar() +
        std::to_string((state.done + state.skipped) * 100 / host_total(state)) + "%");
  }
  if (state.wave != 0) add(wave_settings(state));
  add(plan_settings(state));
  for (const RolloutPlan::KeepUp& kept : plan.keep_up) add(keep_up_line(state, kept));
  for (const std::string& window : plan.windows) add("window " + window);
  for (const std::string& blackout : plan.blackouts) add("blackout " + blackout);
  if (state.outcome != RolloutState::Outcome::succeeded) {
    if (!state.obstacles.empty() && !state.admissible.empty()) {
      add("may start now: " + some_host_names(state.admissible));
    }
    for (const RolloutRefusal& why : state.obstacles) {
      add(obstacle_line(state, why));
      // A stop is listed first, and makes the other obstacles irrelevant.
      if (why.reason == RolloutReason::stopped) break;
    }
  }
  if (state.estimated_end_ms != 0) {
    add("may end " + clock->text(state.estimated_end_ms) + ", if the hosts ask on time");
  }
  for (const RolloutHost& host : state.hosts) {
    if (host.state == RolloutHost::State::done && !host.held && !host.recheck_overdue) continue;
    add(rollout_host_line(host, plan, *clock));
    text += detail_field("    output:", host.output);
  }
  for (const RolloutState::Success& success : state.successes) {
    add(formatted("last run {}, ended {}", success.host, clock->text(success.ended_ms)));
  }
  for (const RolloutState::Warning& warning : state.warnings) {
    add(formatted("warning  {}: {}", warning.host, warning.text));
  }
  return text;
}

std::string rollout_progress_line(const RolloutState& state, std::size_t columns) {
  std::string counts = formatted("{} of {} done, {} running, {} failed", state.done,
                                 state.plan.fleet, state.running, state.failed);
  if (state.skipped > 0) counts += formatted(", {} skipped", state.skipped);
  return progress_of(state).line(counts, columns);
}

std::string due_hosts_text(const RolloutState& state) {
  std::string text;
  for (const bool never_asked : {true, false}) {
    std::vector<std::string> ids;
    for (const RolloutHost& host : state.hosts) {
      if (host.state == RolloutHost::State::due && host.never_asked == never_asked && !host.held &&
          host.activity.empty())
        ids.push_back(host.id);
    }
    if (ids.empty()) continue;
    text.append(never_asked ? "; never asked: " : "; due, but not asking: ")
        .append(some_host_names(std::move(ids)));
  }
  text = printable(text);
  // Print each held or blocked host on its own line, because its reason may end with a command.
  std::size_t kept_back = 0;
  for (const RolloutHost& host : state.hosts) {
    if (host.state != RolloutHost::State::due || (!host.held && host.activity.empty())) continue;
    if (++kept_back > kNamedHostsMax) continue;
    const std::string why = host.held ? " is held; to end that, run " +
                                            advised_command("rollout unhold", {state.name, host.id})
                                      : ": " + host.note;
    text += "\n  " + printable(host.id + why);
  }
  if (kept_back <= kNamedHostsMax) return text;
  return formatted("{}\n  and {} more", text, kept_back - kNamedHostsMax);
}

std::vector<std::string> unknown_obstacle_texts(const RolloutState& state) {
  std::vector<std::string> texts = unreadable_services(state);
  for (std::string& text : texts) {
    const std::string why = why_unreadable(text);
    text.insert(0, "may wait for instances of ").append("; that is unknown, because ").append(why);
  }
  return texts;
}

Json rollout_json(const RolloutState& state) {
  return Json::object()
      .add("name", state.name)
      .add("version", state.plan.version)
      .add("outcome", name_of(state.outcome))
      .add("paused", state.paused)
      .add("wave", state.wave)
      .add("done", state.done)
      .add("running", state.running)
      .add("waiting", state.waiting)
      .add("failed", state.failed)
      .add("skipped", state.skipped)
      .add("failures", state.failures)
      .add("started_ms", state.started_ms)
      .add("estimated_end_ms", state.estimated_end_ms)
      .add("revision", state.revision)
      .add("instances_up", Json::array(state.instances_up))
      .add("unreadable_services", Json::array(unreadable_services(state)))
      .add("plan", rollout_plan_json(state.plan))
      .add("obstacles", Json::array(state.obstacles, rollout_obstacle_json))
      .add("admissible", Json::array(state.admissible))
      .add("also_admissible", state.also_admissible)
      .add("hosts", Json::array(state.hosts, rollout_host_json))
      .add("warnings",
           Json::array(state.warnings,
                       [](const RolloutState::Warning& warning) {
                         return Json::object().add("host", warning.host).add("text", warning.text);
                       }))
      .add("successes", Json::array(state.successes, rollout_success_json));
}

std::string rollout_event_line(const std::string& name, const RolloutEvent& event) {
  std::string text = rollout_title(name, event.version) + ": " + event.kind;
  if (!event.host.empty()) text += " " + event.host;
  if (!event.reason.empty()) text += ": " + event.reason;
  return printable(text) + "\n";
}

Json rollout_event_json(const std::string& name, const RolloutEvent& event) {
  return Json::object()
      .add("name", name)
      .add("event", event.kind)
      .add("host", event.host)
      .add("version", event.version)
      .add("reason", event.reason)
      .add("revision", event.revision);
}

}  // namespace conclave::cli
