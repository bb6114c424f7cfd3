#include "conclave/rollout/rollout_state.h"

#include <algorithm>
#include <functional>
#include <map>
#include <ranges>
#include <set>
#include <tuple>
#include <utility>

#include "conclave/base/printing.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/orders/orders.h"
#include "conclave/rollout/rules/capacity.h"
#include "conclave/rollout/rules/needs.h"
#include "conclave/rollout/rules/obstacles.h"
#include "conclave/rollout/status/status.h"
#include "conclave/rollout/stored/change.h"
#include "conclave/rollout/stored/host_reports.h"
#include "conclave/session/key_roots.h"

namespace conclave {
namespace rollout {
namespace {

using ShownState = RolloutHost::State;

// The end of a rollout is not estimated if it lies more than this many maintenance windows ahead.
constexpr int kWindowsAheadMax = 2000;
// How long a host has to repeat its health check after a wave, if the plan has no deadline. Some
// hosts check only when their systemd timer fires, so this exceeds the timer's 10 minutes.
constexpr std::chrono::milliseconds kUsualRecheckTime = std::chrono::minutes(15);
// How long a refusal is shown if its cause cannot be checked. The packaged timers retry sooner.
constexpr std::int64_t kPastRefusalShownMs = 2 * 3'600'000LL;
constexpr std::string_view kWaitsForZone = "for room in its zone";

struct HostTable {
  std::map<std::string, RolloutHost> hosts;
  std::int64_t took_ms = 0;                        // The total time that the finished hosts took.
  std::map<std::string, std::string> drain_hosts;  // The address of each queued or upgrading host.
  std::set<std::string> begun;   // Hosts that are retrying, and already count towards a wave.
  std::set<std::string> spared;  // Queued hosts whose upgrade would leave enough instances up.
  Aliases aliases;               // The other addresses and names of waiting and upgrading hosts.

  // Returns the host, adding it if needed, and marks it as having requested a permit.
  RolloutHost& of(const std::string& id) {
    RolloutHost& host = hosts[id];
    host.id = id;
    host.never_asked = false;
    return host;
  }
  void hold(const std::string& id, const std::string& reason) {
    RolloutHost& host = hosts[id];
    host.id = id;
    host.held = true;
    if (host.state != ShownState::failed) host.note = reason;
  }
};

bool is_in_plan(const RolloutPlan& plan, const std::string& id) {
  return plan.hosts.empty() ||
         std::ranges::binary_search(plan.hosts, id, {}, &RolloutPlan::Host::id);
}

void add_records(HostTable& table, const Keys& keys, const Snapshot& snapshot,
                 const RolloutPlan& plan, const std::vector<KeyValue>& kvs) {
  for (const KeyValue& kv : kvs) {
    if (!kv.key.starts_with(keys.records)) continue;
    Record record = Record::decode(kv.value, snapshot.round());
    RolloutHost& host = table.of(Keys::id_in(keys.records, kv.key));
    host.state = record.state;
    if (record.begun && record.state == ShownState::due) table.begun.insert(host.id);
    if (!record.zone.empty()) host.zone = std::move(record.zone);
    host.note = std::move(record.reason);
    if (record.state == ShownState::failed) host.output = std::move(record.output);
    host.since_ms = record.ended_ms;
    host.address = std::move(record.address);
    if (record.state == ShownState::done && is_in_plan(plan, host.id)) {
      table.took_ms += record.took_ms;
    }
  }
}

// Marks the upgraded hosts that must repeat their health check before the next wave. Normally a
// timer in the store decides whether they are late. Without a timer, this machine's wall clock
// decides, and a late host is only displayed as late and does not count as a failure.
void add_rechecks(HostTable& table, const Snapshot& snapshot, std::int64_t now_ms) {
  const RolloutPlan& plan = snapshot.plan.value().terms;
  const bool has_deadline = plan.deadline.count() != 0;
  const bool are_due = wave_needs_rechecks(plan, snapshot.tally) &&
                       !snapshot.plan.value().aborted && are_rechecks_due(snapshot, now_ms);
  const std::int64_t deadline_ms =
      snapshot.ended_ms + (plan.soak + (has_deadline ? plan.deadline : kUsualRecheckTime)).count();
  const bool are_late = has_deadline && snapshot.has_recheck_timer
                            ? are_rechecks_late(snapshot, now_ms)
                            : deadline_ms <= now_ms;
  for (const Holder& owed : snapshot.owed_rechecks) {
    RolloutHost& host = table.of(owed.id);
    host.recheck_overdue = are_due && (are_late || owed.overdue);
    host.note = host.recheck_overdue ? "its recheck is overdue" : "its recheck is still to come";
    if (are_due) host.deadline_ms = deadline_ms;
  }
}

// Adds the hosts that are waiting, and those that an operator has put on hold. A host that waits
// for a maintenance window writes a key without a lease, so the key remains if the host dies. The
// host is therefore shown as waiting only until the window opens. If this machine cannot compute
// the opening time in the host's time zone, it uses the time that the host has stored.
void add_waiters(HostTable& table, const Keys& keys, const std::vector<KeyValue>& kvs,
                 const Result<Windows>& windows, std::int64_t now_ms, const StoredPlan& plan) {
  const bool hosts_know = !windows || windows->is_local();
  const Windows::Span span = windows ? windows->at(now_ms) : Windows::Span{};
  const auto is_awaited = [&](std::int64_t opens_ms) {
    if (plan.aborted || opens_ms == 0) return false;
    return hosts_know ? opens_ms > now_ms : !span.open && opens_ms == span.until_ms;
  };
  for (const KeyValue& kv : kvs) {
    if (kv.key.starts_with(keys.holds)) {
      table.hold(Keys::id_in(keys.holds, kv.key), kv.value);
    }
    const bool note = kv.key.starts_with(keys.notes);
    if (!note && !kv.key.starts_with(keys.gate) && !kv.key.starts_with(keys.zones)) continue;
    auto waiter = session::decode_record<Waiter>(session::Fields::of(kv.value));
    const bool waits = !note || is_awaited(waiter.until_ms);
    if (waiter.id.empty() || (!waits && plan.terms.is_standing())) continue;
    RolloutHost& host = table.of(waiter.id);
    if (host.state != ShownState::due) continue;
    host.zone = std::move(waiter.zone);
    if (!waits) continue;
    table.aliases.add(LocatedHost::of(waiter.drain_host, waiter.drain_aliases, waiter.fingerprint,
                                      waiter.drain_names));
    if (!note) table.drain_hosts[waiter.id] = std::move(waiter.drain_host);
    host.state = ShownState::waiting;
    host.since_ms = waiter.since_ms;
    if (!host.held) host.note = note ? "for the window" : "";
  }
}

void add_holders(HostTable& table, const Snapshot& snapshot, std::int64_t now_ms) {
  for (const Holder& holder : snapshot.holders) {
    RolloutHost& host = table.of(holder.id);
    host.state =
        holder.overdue || holder.is_late(now_ms) ? ShownState::overdue : ShownState::running;
    if (!holder.failure.empty()) host.state = ShownState::failed;
    host.holds_permit = true;
    host.zone = holder.zone;
    host.version = holder.version;
    host.output = holder.output;
    host.note = holder.stopping ? "it is skipped, and is ending its script"
                : holder.is_skipped()
                    ? "it has not answered its skip; skip it again to free its permit"
                    : holder.failure;
    const bool escapes_deadline =
        holder.deadline_ms == 0 && snapshot.plan.value().terms.deadline.count() != 0;
    if (escapes_deadline && host.note.empty()) host.note = "it was admitted without a deadline";
    host.since_ms = holder.since_ms;
    host.deadline_ms = holder.deadline_ms;
    host.address = holder.address;
    table.aliases.add(LocatedHost::of_permit(holder));
    table.drain_hosts[holder.id] = holder.drain_host;
  }
}

// Whether the cause of a host's reported refusal still applies.
enum class Cause : std::uint8_t { holds, gone, unknown };

// Checks whether a refusal still applies. A host that has exited cannot withdraw its report.
Cause cause_of(const HostReport& refusal, const RolloutState& state, const RolloutHost& host) {
  using enum RolloutReason;
  const auto is = [&refusal](auto... reasons) {
    return ((refusal.kind == name_of(reasons)) || ...);
  };
  const auto holds_if = [](bool holds) { return holds ? Cause::holds : Cause::gone; };
  const auto may_hold_if = [](bool may) { return may ? Cause::unknown : Cause::gone; };
  const RolloutPlan& plan = state.plan;
  if (is(held)) return holds_if(host.held);
  if (std::ranges::any_of(state.obstacles, is, &RolloutRefusal::reason)) return Cause::holds;
  if (is(not_listed)) return holds_if(!is_in_plan(plan, host.id));
  if (is(no_drain_host)) return holds_if(!plan.keep_up.empty());
  // These reasons depend on the host's instances, zone or local time, which the report lacks.
  if (is(keep_up)) return may_hold_if(!plan.keep_up.empty());
  if (is(zone_full, queued)) return may_hold_if(state.running + state.waiting > 0);
  if (is(window_closed)) {
    const auto windows = Windows::parse(plan.windows, plan.blackouts);
    return may_hold_if(windows && windows->is_local());
  }
  // Only the host can check its groups. The reasons below would be in `obstacles` if they applied.
  return may_hold_if(
      !is(stopped, paused, canaries_first, wave_at_work, soaking, waves_over, full, rechecking));
}

// Adds what each host has reported about itself. The reports are only for display, so use this
// class after the counts and the outcome have been computed.
class ReportReader {
 public:
  ReportReader(RolloutState& state, const Snapshot& snapshot, std::int64_t now_ms)
      : state_(state), snapshot_(snapshot), now_ms_(now_ms) {
    for (const RolloutHost& host : state.hosts) places_.emplace(host.id, places_.size());
  }

  // `kvs` must be sorted by key, so that a host's check-in is judged after its reports.
  void read(const Keys& keys, const std::vector<KeyValue>& kvs) {
    for (const KeyValue& kv : kvs) {
      if (!kv.key.starts_with(keys.gate) && !kv.key.starts_with(keys.zones)) continue;
      waiting_.insert(session::decode_record<Waiter>(session::Fields::of(kv.value)).id);
    }
    for (const KeyValue& kv : kvs) {
      const std::string prefix = kv.key.substr(0, keys.reports.size());
      if (prefix == keys.check_ins) {
        add_check_in(Keys::id_in(prefix, kv.key),
                     session::decode_record<CheckIn>(session::Fields::of(kv.value)));
      }
      if (prefix != keys.reports && prefix != keys.postponements && prefix != keys.successes)
        continue;
      const std::string id = Keys::id_in(prefix, kv.key);
      auto report = session::decode_record<HostReport>(session::Fields::of(kv.value));
      seen_ms_[id] = std::max({seen_ms_[id], report.since_ms, report.repeated_ms});
      if (prefix == keys.successes) {
        if (state_.plan.is_standing()) state_.successes.push_back({id, report.since_ms});
      } else if (prefix == keys.postponements) {
        listed(id).postponed_since_ms = report.since_ms;
        show(listed(id), report);
      } else if (report.token.empty()) {
        add_refusal(id, report, /*still_waits=*/kv.lease != 0);
      } else if (std::ranges::contains(snapshot_.holders, report.token, &Holder::token)) {
        // A restore usually changes the cluster's id. Reports from release 0.11 lack the id.
        const bool is_old = report.cluster == 0 || snapshot_.cluster == 0
                                ? !snapshot_.restored.empty()
                                : report.cluster != static_cast<std::int64_t>(snapshot_.cluster);
        if (is_old || kv.mod_revision < snapshot_.restored_revision)
          report = {kRestoredActivity, "no word since a restore", report.token, report.since_ms};
        show(listed(id), report);
      }
    }
    std::ranges::stable_sort(state_.hosts, {}, &RolloutHost::state);
    std::ranges::stable_sort(state_.successes, std::greater(), &RolloutState::Success::ended_ms);
  }

 private:
  // Returns the host, after adding it to the state's hosts if needed.
  RolloutHost& listed(const std::string& id) {
    const auto [place, is_new] = places_.emplace(id, state_.hosts.size());
    if (is_new) state_.hosts.push_back({.id = id});
    return state_.hosts[place->second];
  }
  RolloutHost copy_of(const std::string& id) const {
    const auto place = places_.find(id);
    return place == places_.end() ? RolloutHost{.id = id} : state_.hosts[place->second];
  }
  bool has_ended() const {
    return state_.outcome != RolloutState::Outcome::under_way &&
           state_.outcome != RolloutState::Outcome::stopped;
  }

  static void show(RolloutHost& host, const HostReport& report) {
    host.never_asked = false;
    const bool is_idle = host.state == ShownState::due;
    if (!host.activity.empty() || (report.token.empty() && !is_idle)) return;
    host.activity = report.kind;
    host.activity_since_ms = report.since_ms;
    if (is_idle) host.since_ms = report.since_ms;
    if (is_idle ? !host.held : host.note.empty()) host.note = report.text;
  }

  void add_refusal(const std::string& id, HostReport refusal, bool still_waits) {
    if (still_waits) waiting_.insert(id);
    // Reports from release 0.5 do not say when they were last repeated.
    const bool is_old =
        refusal.repeated_ms != 0 && now_ms_ - refusal.repeated_ms >= kPastRefusalShownMs;
    // The host must still upgrade even if the refusal no longer applies. But under a standing plan,
    // a host that has long stopped asking may have no work left.
    if (is_in_plan(state_.plan, id) && !(is_old && state_.plan.is_standing()))
      listed(id).never_asked = false;
    const RolloutHost host = copy_of(id);
    const Cause cause = still_waits ? Cause::holds : cause_of(refusal, state_, host);
    if (host.state != ShownState::due || cause == Cause::gone ||
        (cause == Cause::unknown && is_old)) {
      return;
    }
    if (cause == Cause::unknown) {
      refusal.text = "not admitted at its last request; its log has the reason";
    }
    // Prefer the current details to the reported details. The status shows a stop elsewhere.
    for (const RolloutRefusal& now : state_.obstacles) {
      if (refusal.kind != name_of(now.reason)) continue;
      refusal.text =
          "not admitted: " + (now.reason == RolloutReason::stopped ? "stopped" : now.text);
    }
    show(listed(id), refusal);
    listed(id).is_reason_current = cause == Cause::holds;
  }

  // A host counts as silent after two intervals, because a reboot or an outage may skip one run. A
  // host that waits for a window has a key without a lease, which does not prove that it is alive.
  void add_check_in(const std::string& id, const CheckIn& check_in) {
    const std::int64_t seen_ms = std::max(check_in.time_ms, seen_ms_[id]);
    if (check_in.every.count() <= 0 || (now_ms_ - seen_ms) / 2 < check_in.every.count()) return;
    const RolloutHost known = copy_of(id);
    const bool is_idle = known.state == ShownState::due || known.state == ShownState::waiting;
    if (!is_idle || known.held || waiting_.contains(id) || !is_in_plan(state_.plan, id) ||
        has_ended()) {
      return;
    }
    RolloutHost& host = listed(id);
    if (std::exchange(host.state, ShownState::due) == ShownState::waiting) --state_.waiting;
    host.since_ms = host.silent_since_ms = seen_ms;
    host.note = "it has stopped asking";
    host.activity.clear();
    host.activity_since_ms = 0;
    host.is_reason_current = false;
  }

  RolloutState& state_;
  const Snapshot& snapshot_;
  const std::int64_t now_ms_;
  std::map<std::string, std::size_t> places_{};    // The index of each host in `state_.hosts`.
  std::set<std::string> waiting_{};                // The hosts that have a key with a lease.
  std::map<std::string, std::int64_t> seen_ms_{};  // The time of each host's latest report.
};

std::vector<RolloutState::Warning> warnings_in(const Keys& keys, const std::vector<KeyValue>& kvs,
                                               std::int64_t round) {
  std::vector<RolloutState::Warning> warnings;
  for (const KeyValue& kv : kvs) {
    if (!kv.key.starts_with(keys.warnings)) continue;
    const auto stored = session::decode_record<Warning>(session::Fields::of(kv.value));
    if (stored.round != round) continue;
    warnings.push_back({Keys::id_in(keys.warnings, kv.key), stored.text, stored.since_ms});
  }
  return warnings;
}

std::set<std::string> full_zones_of(const RolloutPlan& plan, const Snapshot& snapshot) {
  std::set<std::string> full;
  if (!plan.zone_limit) return full;
  std::map<std::string_view, std::int64_t> permits;
  for (const Holder& holder : snapshot.holders) {
    if (!holder.zone.empty() && ++permits[holder.zone] >= plan.zone_limit->of(plan.fleet)) {
      full.insert(holder.zone);
    }
  }
  return full;
}

// Marks the waiting hosts whose zone already has as many upgrades running as the plan allows. This
// is reported as blocking the whole rollout only if it applies to every waiting host.
void explain_full_zones(RolloutState& state, const std::set<std::string>& full_zones) {
  std::int64_t kept_out = 0;
  for (RolloutHost& host : state.hosts) {
    if (host.state != ShownState::waiting || !full_zones.contains(host.zone)) continue;
    ++kept_out;
    if (host.note.empty()) host.note = kWaitsForZone;
  }
  if (kept_out > 0 && kept_out == state.waiting && state.obstacles.empty()) {
    state.obstacles.push_back({RolloutReason::zone_full, "the zones of all who wait are full"});
  }
}

// Returns when `rounds` consecutive upgrades of `took_ms` each will end, if each has to start
// within a maintenance window. Returns 0 if that is unknown.
std::int64_t after_runs(const Windows& windows, std::int64_t time_ms, std::int64_t rounds,
                        std::int64_t took_ms) {
  constexpr std::int64_t kCenturyMs = 100LL * 365 * 86'400'000;
  if (rounds > kCenturyMs / took_ms) return 0;
  for (int spans = 0; rounds > 0; ++spans) {
    const Windows::Span span = windows.at(time_ms);
    if (spans == kWindowsAheadMax || (!span.open && span.until_ms == 0)) return 0;
    if (!span.open) {
      time_ms = span.until_ms;
      continue;
    }
    const std::int64_t fit =
        span.until_ms == 0 ? rounds
                           : std::min(rounds, (span.until_ms - time_ms + took_ms - 1) / took_ms);
    time_ms += fit * took_ms;
    rounds -= fit;
  }
  return time_ms;
}

std::int64_t estimate_end(const RolloutState& state, const Snapshot& snapshot,
                          const Windows& windows, std::int64_t took_ms, std::int64_t now_ms) {
  const RolloutPlan& plan = state.plan;
  std::int64_t at_once = plan.limit.of(plan.fleet);
  std::int64_t time_ms = now_ms;
  std::set<std::string_view> zones;
  for (const RolloutHost& host : state.hosts) {
    zones.insert(host.zone);
    if (host.state == ShownState::running) time_ms = std::max(time_ms, host.since_ms + took_ms);
  }
  if (plan.zone_limit && !zones.contains("") && state.waiting > 0) {
    at_once = std::min(at_once, plan.zone_limit->of(plan.fleet) * std::ssize(zones));
  }
  std::int64_t left = plan.fleet - state.done - state.failed - state.skipped - state.running;
  std::int64_t begun = snapshot.tally.begun;
  std::int64_t ended_ms = state.running > 0 ? time_ms : snapshot.ended_ms;
  std::vector<std::int64_t> sizes = plan.wave_sizes();
  if (sizes.empty()) sizes.push_back(RolloutPlan::kEverybody);
  const std::size_t present = present_wave(sizes, snapshot.tally);
  for (std::size_t wave = present; wave < sizes.size() && left > 0 && time_ms != 0; ++wave) {
    const std::int64_t hosts = std::min(left, sizes[wave] - begun);
    if (hosts <= 0) continue;
    if (wave != present) time_ms = std::max(time_ms, ended_ms + plan.soak.count());
    ended_ms = time_ms = after_runs(windows, time_ms, (hosts + at_once - 1) / at_once, took_ms);
    begun += hosts;
    left -= hosts;
  }
  return left > 0 || time_ms <= now_ms ? 0 : time_ms;
}

RolloutState::Outcome outcome_in(const RolloutState& state, const Snapshot& snapshot) {
  using Outcome = RolloutState::Outcome;
  // A host outside the plan's host list will never run, so the outcome must not wait for it.
  const auto is_due = [&state](const RolloutHost& host) {
    return host.state == ShownState::due && is_in_plan(state.plan, host.id);
  };
  const bool all_ended = !state.plan.is_standing() && state.plan.fleet > 0 && state.running == 0 &&
                         state.waiting == 0 && std::ranges::none_of(state.hosts, is_due) &&
                         state.done + state.skipped + state.failed >= state.plan.fleet;
  if (all_ended && state.failed == 0) return Outcome::succeeded;
  if (snapshot.plan.value().aborted) return Outcome::aborted;
  if (!snapshot.failures.stop.empty()) return Outcome::stopped;
  return all_ended ? Outcome::some_failed : Outcome::under_way;
}

// Returns the obstacles even if the maintenance windows cannot be parsed, as happens when tzdata
// lacks their zone. The operator still needs the status, to see the hosts and correct the plan.
std::vector<RolloutRefusal> shown_obstacles(const Snapshot& snapshot,
                                            const Result<Windows>& windows, std::int64_t now_ms) {
  if (windows) return obstacles(snapshot, *windows, "", now_ms);
  std::vector<RolloutRefusal> found =
      obstacles(snapshot, Windows::parse({}, {}).value(), "", now_ms);
  found.push_back({RolloutReason::window_closed,
                   "outside the windows, which cannot be read here: " + windows.error().message});
  return found;
}

// For each service that must keep a minimum of instances up, adds how many are up, and whether a
// shortage blocks any host. `services` omits the services that the user has no permission to read.
void explain_capacity(RolloutState& state, const Snapshot& snapshot, HostTable& table,
                      const KeptServices& services, const Keys& keys) {
  const bool sees_all = services.readable.size() == state.plan.keep_up.size();
  for (const auto& [id, machine] : table.drain_hosts) {
    RolloutHost& host = table.of(id);
    if (!host.holds_permit) table.spared.insert(id);
    // Flag a host whose address matches no service instance. If the address is mistyped, the host
    // would be upgraded even if too few instances stayed up.
    const Result<std::string> name = registry::checked_host(machine);
    host.uncovered = sees_all && !services.readable.empty() && name && !table.aliases.has(*name) &&
                     !(services.machines && services.machines->contains(*name));
  }
  std::optional<RolloutRefusal> first_lack;
  for (const KeptServices::Service& service : services.readable) {
    const Capacity capacity({service.term}, snapshot.holders, service.keys, table.aliases,
                            services.other_permits);
    const std::int64_t up = capacity.instances_up().front();
    state.instances_up_by_service[service.term.service] = up;
    if (sees_all) state.instances_up.push_back(up);
    std::optional<RolloutRefusal> lack = capacity.obstacle_for_all();
    for (const auto& [id, machine] : table.drain_hosts) {
      RolloutHost& host = table.of(id);
      if (capacity.knows(machine)) host.uncovered = false;
      auto own = host.holds_permit ? std::nullopt : capacity.obstacle(machine);
      if (own) table.spared.erase(id);
      if (!lack) lack = std::move(own);
    }
    if (!lack || state.shortage || (first_lack && !snapshot.holders.empty())) continue;
    first_lack = std::move(lack);
    if (!snapshot.holders.empty()) continue;
    const std::vector<Drain> drains = drains_of(service);
    const auto planned = std::ranges::find_if(services.other_permits, [&](const Holder& permit) {
      const std::string key = Keys::of(Keys(permit.rollout).holders, permit.id);
      return !permit.is_counted() &&
             (capacity.counted_permits().contains(key) ||
              std::ranges::contains(permit.services, service.term.service) ||
              std::ranges::contains(drains, permit.id, &Drain::id));
    });
    if (planned != services.other_permits.end()) {
      first_lack->text += " while " + planned->id + " holds a permit of " + planned->rollout;
      continue;
    }
    state.shortage = shortage_of(service, snapshot.cluster);
    first_lack->text += causes_text(*state.shortage);
  }
  if (first_lack) state.obstacles.push_back(*std::move(first_lack));
  for (const auto& [id, machine] : table.drain_hosts) {
    RolloutHost& host = table.of(id);
    if (!host.uncovered) continue;
    // No known service instance has this host's address. Keep the warning flag only if the user
    // could read every service, because an unreadable service might have an instance there.
    host.uncovered = services.machines.has_value();
    if (!host.note.empty()) continue;
    host.note = host.uncovered
                    ? "keep-up does not cover it, because no instance has an address at " + machine
                    : "keep-up does not cover it; whether another service has an instance at " +
                          machine + " is unknown, because this user may not read all of '" +
                          keys.key_namespace + std::string(roots::kServices) + "'";
  }
}

// Fills in `state.hosts` and the counts. Hosts removed from the plan's host list are not counted.
void list_hosts(RolloutState& state, const Snapshot& snapshot, HostTable& table) {
  state.hosts.reserve(table.hosts.size());
  for (auto& [id, host] : table.hosts) {
    if (is_in_plan(state.plan, id) || host.holds_permit) {
      state.running += host.state <= ShownState::overdue ? 1 : 0;
      state.failed += host.state == ShownState::failed ? 1 : 0;
      state.waiting += host.state == ShownState::waiting ? 1 : 0;
      state.skipped += host.state == ShownState::skipped ? 1 : 0;
      state.done += host.state == ShownState::done ? 1 : 0;
    } else if (!host.held && !snapshot.rechecks.contains(id)) {
      continue;
    }
    state.hosts.push_back(std::move(host));
  }
  std::ranges::sort(state.hosts, [](const RolloutHost& one, const RolloutHost& other) {
    return std::tie(one.state, one.since_ms, one.id) <
           std::tie(other.state, other.since_ms, other.id);
  });
}

// Without a host list, shows hosts of earlier versions as the ones still missing from the fleet.
// Some of them may be decommissioned, so the outcome must not depend on them.
void add_earlier_hosts(RolloutState& state, const HostTable& table, const Keys& keys,
                       const std::vector<KeyValue>& kvs) {
  if (std::ssize(state.hosts) >= state.plan.fleet) return;
  std::multimap<std::int64_t, std::string, std::greater<>> latest;  // A serial is roughly a time.
  for (const KeyValue& kv : kvs) {
    if (!kv.key.starts_with(keys.serials)) continue;
    const session::Fields fields = session::Fields::of(kv.value);
    std::string id = Keys::id_in(keys.serials, kv.key);
    if (!fields.has("retired") && !table.hosts.contains(id))
      latest.emplace(fields.bounded_number("serial"), std::move(id));
  }
  for (const auto& [serial, id] : latest | std::views::take(state.plan.fleet))
    state.hosts.push_back({.id = id, .never_asked = true});
}

// Finds the hosts that could start although the rollout is refusing others. A host's address, zone
// and local time are unknown until it requests a permit. So hosts that only might start are
// described in words, such as "hosts in other zones", instead of by name.
class AdmissibleHostFinder {
 public:
  AdmissibleHostFinder(const Snapshot& snapshot, const HostTable& table,
                       const std::set<std::string>& full_zones, const Result<Windows>& windows)
      : snapshot_(snapshot),
        table_(table),
        full_zones_(full_zones),
        has_local_windows_(windows && windows->is_local()) {}

  void fill_in(RolloutState& state) const {
    if (state.obstacles.empty()) return;
    for (const RolloutHost& host : state.hosts) {
      const bool may_ask = host.state == ShownState::waiting || host.state == ShownState::due;
      if (may_ask && !host.held) consider(state, host);
    }
    for (const std::string& canary : canaries_) {
      if (!table_.hosts.contains(canary)) consider(state, {.id = canary});
    }
    // Also consider hosts that the store does not know. A plan without a version remembers no
    // hosts, and a plan without a host list knows only those that have requested a permit.
    const RolloutPlan& plan = state.plan;
    if (plan.is_standing() || plan.fleet == 0 || std::ssize(state.hosts) < plan.fleet) {
      consider(state, {});
    }
  }

 private:
  // A `host` with an empty id represents all hosts that the store does not know.
  void consider(RolloutState& state, const RolloutHost& host) const {
    if (!host.id.empty() && !is_in_plan(state.plan, host.id)) return;
    if (full_zones_.contains(host.zone)) return;
    std::string_view perhaps;
    for (const RolloutRefusal& obstacle : state.obstacles) {
      if (surely_passes(host, obstacle.reason)) continue;
      perhaps = who_may_pass(host, obstacle.reason);
      if (perhaps.empty()) return;
    }
    if (perhaps.empty()) {
      state.admissible.push_back(host.id);
    } else {
      state.also_admissible = perhaps;
    }
  }

  bool surely_passes(const RolloutHost& host, RolloutReason reason) const {
    switch (reason) {
      case RolloutReason::canaries_first:
        return std::ranges::contains(canaries_, host.id);
      case RolloutReason::wave_at_work:
      case RolloutReason::soaking:
      case RolloutReason::waves_over:
      case RolloutReason::rechecking:
        return snapshot_.tally.past_first && table_.begun.contains(host.id);
      case RolloutReason::keep_up:
        return table_.spared.contains(host.id);
      case RolloutReason::zone_full:
        return !host.zone.empty();
      default:
        return false;
    }
  }

  // Returns a phrase for the hosts that `reason` might not block, such as "hosts in other zones".
  // Returns "" if `reason` certainly blocks `host`.
  std::string_view who_may_pass(const RolloutHost& host, RolloutReason reason) const {
    if (reason == RolloutReason::keep_up && !table_.drain_hosts.contains(host.id)) {
      return "hosts that keep-up can spare";
    }
    if (reason == RolloutReason::zone_full) return "hosts in other zones";
    if (reason != RolloutReason::window_closed || !has_local_windows_) return "";
    const bool awaits_window =
        host.state == ShownState::waiting && !table_.drain_hosts.contains(host.id);
    return awaits_window ? "" : "hosts in other time zones";
  }

  const Snapshot& snapshot_;
  const HostTable& table_;
  const std::set<std::string>& full_zones_;
  const bool has_local_windows_;
  const std::vector<std::string> canaries_ = canaries_due(snapshot_);
};

bool is_for_canaries_or_capacity(const RolloutRefusal& one) {
  return one.reason == RolloutReason::keep_up || one.reason == RolloutReason::canaries_first;
}

// Whether pending canaries are the only obstacle, apart from a shortage that a drain may explain.
bool may_lack_drained_host(const RolloutState& state, const KeptServices& services) {
  const std::vector<RolloutRefusal>& all = state.obstacles;
  if (all.empty() || all.front().reason != RolloutReason::canaries_first) return false;
  const auto has_drains = [](const auto& service) { return !drains_of(service).empty(); };
  return all.size() == 1 ||
         (all.size() == 2 && state.shortage && std::ranges::any_of(services.readable, has_drains));
}

// Whether only a lack of instances blocks the rollout. Waiting for canaries does not count as a
// second cause, because canaries cannot succeed while instances are lacking.
bool is_blocked_by_shortage(const RolloutState& state) {
  const bool has_work =
      state.waiting > 0 || (!state.plan.is_standing() && !state.also_admissible.empty());
  return has_work && state.admissible.empty() &&
         std::ranges::all_of(state.obstacles, is_for_canaries_or_capacity);
}

}  // namespace

RolloutState state_in(const Keys& keys, Snapshot snapshot, const std::vector<KeyValue>& kvs,
                      const KeptServices& services, std::int64_t now_ms) {
  const StoredPlan& plan = snapshot.plan.value();
  const auto windows = Windows::parse(plan.terms.windows, plan.terms.blackouts);
  snapshot.failures = failures_with_overdue(keys, snapshot, now_ms);
  RolloutState state{.name = keys.name,
                     .plan = terms_of(snapshot),
                     .revision = snapshot.order_revision(),
                     .started_ms = plan.round,
                     .paused = plan.paused || !snapshot.restored.empty(),
                     .failures = snapshot.failures.count,
                     .obstacles = shown_obstacles(snapshot, windows, now_ms),
                     .local_zone = plan.local_zone};
  if (const std::vector<std::int64_t> sizes = plan.terms.wave_sizes(); !sizes.empty()) {
    state.wave = static_cast<int>(present_wave(sizes, snapshot.tally)) + 1;
  }
  state.warnings = warnings_in(keys, kvs, plan.round);
  HostTable table;
  // Mark every host in the plan's list as not having requested a permit, until its keys show
  // otherwise. A plan without a version stores no past requests, so the mark would be wrong there.
  if (!plan.terms.is_standing()) {
    for (const auto& [id, zone] : state.plan.hosts)
      table.hosts[id] = {.id = id, .zone = zone, .never_asked = true};
  }
  add_records(table, keys, snapshot, state.plan, kvs);
  add_rechecks(table, snapshot, now_ms);
  add_waiters(table, keys, kvs, windows, now_ms, plan);
  add_holders(table, snapshot, now_ms);
  explain_capacity(state, snapshot, table, services, keys);
  if (plan.has_list && state.plan.hosts.empty()) {
    state.obstacles.push_back({RolloutReason::not_listed,
                               "the store has lost the list of hosts; give it again with " +
                                   advised_command("rollout set", {keys.name},
                                                   {{"--hosts", "FILE"}}, keys.key_namespace)});
  }
  if (plan.aborted) {
    state.obstacles = {final_refusal(keys, snapshot, {}).value()};
    state.shortage.reset();
  }
  list_hosts(state, snapshot, table);
  const std::set<std::string> full_zones = full_zones_of(state.plan, snapshot);
  explain_full_zones(state, full_zones);
  AdmissibleHostFinder(snapshot, table, full_zones, windows).fill_in(state);
  if (state.shortage) state.shortage->blocks = is_blocked_by_shortage(state);
  if (may_lack_drained_host(state, services) &&
      Needs::read(keys, snapshot, {.results = {GetResult{.kvs = kvs}}}).call_for_anybody()) {
    state.also_admissible = kNeededByCanaries;
  }
  state.outcome = outcome_in(state, snapshot);
  if (state.outcome == RolloutState::Outcome::under_way && !state.paused && state.done > 0 &&
      state.plan.fleet > 0 && windows) {
    const std::int64_t took_ms = std::max<std::int64_t>(table.took_ms / state.done, 1);
    state.estimated_end_ms = estimate_end(state, snapshot, *windows, took_ms, now_ms);
  }
  if (!plan.has_list && !plan.terms.is_standing() && !plan.aborted &&
      state.outcome != RolloutState::Outcome::succeeded)
    add_earlier_hosts(state, table, keys, kvs);
  ReportReader(state, snapshot, now_ms).read(keys, kvs);
  return state;
}

}  // namespace rollout

std::string_view name_of(RolloutState::Outcome outcome) {
  return enumerator_name(outcome);
}

std::string_view name_of(RolloutReason reason) {
  return reason == RolloutReason::other_host ? "other_machine" : enumerator_name(reason);
}

std::string_view name_of(RolloutHost::State state) {
  return enumerator_name(state);
}

}  // namespace conclave
