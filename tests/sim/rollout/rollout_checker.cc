#include "tests/sim/rollout/rollout_checker.h"

#include <algorithm>
#include <chrono>

#include "conclave/registry/entries.h"

#include "tests/sim/recipes/seeds.h"
#include "tests/sim/recipes/store_trace.h"

namespace conclave::sim {
namespace {

// A transaction may arrive this long after the read from which it was made.
constexpr Duration kLatestArrival = std::chrono::seconds(20);

}  // namespace

RolloutChecker::RolloutChecker(Simulation& simulation, RolloutCalendar calendar,
                               const std::string& name)
    : simulation_(simulation), keys_(name), calendar_(std::move(calendar)) {
  auto& on_change = simulation.server.on_change;
  on_change = [this, earlier_checker = on_change](const std::vector<Event>& events) {
    if (earlier_checker) {
      earlier_checker(events);
    } else if (is_replay()) {
      print_events(simulation_.world, events);
    }
    changed(events);
  };
}

std::int64_t RolloutChecker::now_ms() const {
  return std::chrono::floor<std::chrono::milliseconds>(simulation_.world.now().time_since_epoch())
      .count();
}

RolloutHost::State RolloutChecker::state_of(const std::string& id) const {
  const auto found = known_.round.records.find(id);
  return found == known_.round.records.end() ? RolloutHost::State::due : found->second.state;
}

void RolloutChecker::restored(State backup, bool same_id, std::set<std::string> witnesses) {
  if (is_replay())
    std::cout << "the store is replaced, with " << (same_id ? "the same" : "a new") << " id\n";
  is_other_cluster_ = !same_id && backup.plan;
  witnesses_ = std::move(witnesses);
  restored_at_ = simulation_.world.now();
  ++restores_;
  known_ = std::move(backup);
  known_.round.restored = true;
}

void RolloutChecker::changed(const std::vector<Event>& events) {
  is_new_machine_ = false;
  RolloutEvent news;
  for (const Event& event : events) {
    if (event.kv.key == keys_.news) news = rollout::decode_news(event.kv.value);
  }
  for (const Event& event : events) {
    if (event.kv.key == keys_.plan) take_plan(event, news);
  }
  if (!known_.plan || news.kind == "resume") is_other_cluster_ = false;
  if (!known_.plan || news.kind == "resume" || news.kind == "plan") witnesses_.clear();
  take_news(news);
  for (const Event& event : events) {
    const std::string& key = event.kv.key;
    if (key.starts_with(keys_.holders)) take_holder(event, news);
    if (key.starts_with(keys_.records))
      take_record(event, news, timer_began(events, keys_.soak_timer));
    if (key.starts_with(keys_.deadline_timers) && event.type == Event::Type::put) {
      const std::string id = rollout::Keys::id_in(keys_.deadline_timers, key);
      known_.deadlines[id] = timer_began(events, key) + kRolloutDeadline;
    }
    if (key.ends_with("/override")) {
      drain_changes_[registry::parse_key(key).value().id] = simulation_.world.now();
    }
    if (const auto name = registry::parse_key(key); name && name->service != kPairService) {
      instance_changes_[name->id] = simulation_.world.now();
    } else if (name && name->kind == registry::EntryName::Kind::override_) {
      take_pair_override(name->id, event.kv);
    }
    if (key == keys_.restored) {
      known_.marked_as_restored = event.type == Event::Type::put;
      simulation_.count("paused by a host");
      if (restores_ == 0) fail("a host has paused a store that never went back");
    }
    // A recheck that passes too late is announced as a failure.
    if (news.kind == "failure" && event.type != Event::Type::put &&
        key == rollout::Keys::of(keys_.rechecks, news.host)) {
      known_.round.unchecked.erase(news.host);
    }
    if (key == keys_.failures) known_.stored_failures = event.kv.value;
    if (!key.starts_with(keys_.holds)) continue;
    const std::string id = rollout::Keys::id_in(keys_.holds, key);
    known_.held.erase(id);
    if (event.type == Event::Type::put) known_.held.insert(id);
  }
  check_stop();
  check_drains();
}

std::optional<rollout::Drain> RolloutChecker::drain_of(const std::string& id,
                                                       const char* service) const {
  const KeyValue* decided = simulation_.server.store().find(registry::override_key(service, id));
  if (decided == nullptr) return std::nullopt;
  for (const rollout::Drain& drain : rollout::drains_in(*decided)) {
    if (drain.rollout == keys_.name) return drain;
  }
  return std::nullopt;
}

bool RolloutChecker::set_unproven(const std::string& id, bool is_unproven) {
  const bool was_unproven = unproven_.erase(id) > 0;
  if (is_unproven && drain_of(id)) unproven_.insert(id);
  if (!unproven_.contains(id)) awaiting_repair_.erase(id);
  if (unproven_.contains(id) && !was_unproven && known_.plan) awaiting_repair_.insert(id);
  return was_unproven;
}

std::int64_t RolloutChecker::idle_since(const std::string& id) const {
  const auto found = idle_since_.find(id);
  return found == idle_since_.end() ? 1 : found->second;
}

void RolloutChecker::check_drains() {
  if (!known_.plan) awaiting_repair_.clear();
  std::erase_if(unproven_, [this](const std::string& id) {
    if (drain_of(id)) return false;
    if (known_.plan) fail(id + " was revived without passing the check of " + keys_.name);
    return true;
  });
}

// A duration counts from the grant of its lease, which precedes the transaction.
Instant RolloutChecker::timer_began(const std::vector<Event>& events,
                                    const std::string& key) const {
  const Instant now = simulation_.world.now();
  for (const Event& event : events) {
    if (event.kv.key != key || event.type != Event::Type::put) continue;
    const std::chrono::milliseconds length(
        session::Fields::of(event.kv.value).bounded_number("length_ms"));
    const Instant granted = simulation_.server.store().expires_at(event.kv.lease) - length;
    return std::clamp(granted, now - kLatestArrival, now);
  }
  return now;
}

bool RolloutChecker::is_past_deadline(const std::string& id) const {
  const auto found = known_.deadlines.find(id);
  return found != known_.deadlines.end() && found->second <= simulation_.world.now();
}

void RolloutChecker::take_plan(const Event& event, const RolloutEvent& news) {
  const auto before = std::exchange(known_.plan, rollout::StoredPlan::decode(event.kv.value));
  if (!before || before->aborted) created_at_ = simulation_.world.now();
  if (!before) damaged_at_.clear();
  if (!before || !known_.plan || before->round != known_.plan->round) {
    known_.round = {.restored = news.kind != "plan"};
  }
  known_.listed.clear();
  for (const auto& [key, kv] : simulation_.server.store().keys()) {
    if (!key.starts_with(keys_.list)) continue;
    for (const auto& [id, zone] : rollout::listed_hosts(kv.value)) known_.listed[id] = zone;
  }
}

void RolloutChecker::take_news(const RolloutEvent& news) {
  if (!known_.plan || news.kind.empty()) return;
  const rollout::StoredPlan& plan = *known_.plan;
  State::Round& round = known_.round;
  simulation_.count(news.kind);
  if (news.kind == "forgive") {
    round.failures = 0;
    round.stopped = false;
    round.overdue.clear();
  }
  if (news.kind == "recheck") check_soak(news.host + " has passed its recheck");
  if (news.kind == "recheck" || news.kind == "skip") round.unchecked.erase(news.host);
  if (news.kind == "retry") {
    round.overdue.erase(news.host);
    std::erase_if(round.done_machines,
                  [&news](const auto& done) { return done.first == news.host; });
  }
  const auto holder = known_.holders.find(news.host);
  const bool is_delay =
      news.reason.find("deadline") != std::string::npos && !news.reason.starts_with("its instance");
  const bool counts = (holder == known_.holders.end() ||
                       (holder->second.round == plan.round && holder->second.failure.empty())) &&
                      !round.overdue.contains(news.host);
  if (news.kind == "failure" && counts) {
    if (is_delay) round.overdue.insert(news.host);
    ++round.failures;
    const bool first =
        !plan.terms.wave_sizes().empty() && !round.past_first_wave && !round.restored;
    if (std::ranges::count(plan.terms.canaries, news.host) > 0 ||
        (first && (holder != known_.holders.end() || round.unchecked.contains(news.host)))) {
      round.stopped = true;
    }
  }
  if (round.failures >= plan.terms.failure_budget) round.stopped = true;
}

void RolloutChecker::check_stop() {
  if (!known_.plan || !known_.round.stopped) return;
  if (known_.stored_failures.empty() ||
      rollout::Failures::decode(known_.stored_failures, known_.plan->round).stop.empty()) {
    fail("failures that nobody has forgiven do not stop the rollout");
  }
}

void RolloutChecker::take_holder(const Event& event, const RolloutEvent& news) {
  const std::string id = rollout::Keys::id_in(keys_.holders, event.kv.key);
  idle_since_[host_of(id)] = event.type == Event::Type::put ? 0 : event.kv.mod_revision;
  permit_changes_[host_of(id)] = simulation_.world.now();
  if (event.type != Event::Type::put) {
    const rollout::Holder gone = known_.holders.at(id);
    known_.holders.erase(id);
    known_.round.overdue.erase(id);
    freed_.insert(gone.token);
    if (news.kind != "postponed") damaged_at_.erase(id);
    if (news.kind != "release" || news.reason == "order") return;
    simulation_.count("released at the deadline");
    if (!(gone.overdue || is_past_deadline(id)) || !known_.plan ||
        !known_.plan->terms.release_overdue) {
      fail(id + " has lost its permit without cause");
    }
    return;
  }
  rollout::Holder holder = rollout::Holder::decode(id, event.kv.value, 0);
  if (holder.is_skipped()) {
    // It is still the same permit, but its host is right to give it up.
    holder.token.resize(holder.token.size() - rollout::Holder::kSkippedSuffix.size());
    freed_.insert(holder.token);
  }
  if (holder.overdue && event.kv.version > 1 && !known_.holders[id].overdue &&
      !is_past_deadline(id))
    fail(id + " is overdue before its deadline");
  if (tokens_.insert(holder.token).second) {
    known_.round.overdue.erase(id);
    check_admission(holder);
  } else if (event.kv.version == 1) {
    simulation_.count("put back");
    if (restores_ == 0) fail("the permit of " + id + " has come back");
  }
  known_.holders[id] = holder;
}

void RolloutChecker::take_record(const Event& event, const RolloutEvent& news, Instant ended) {
  const std::string id = rollout::Keys::id_in(keys_.records, event.kv.key);
  bool was_done = state_of(id) == RolloutHost::State::done;
  State::Round& round = known_.round;
  if (event.type != Event::Type::put || !known_.plan) {
    round.records.erase(id);
  } else {
    const rollout::Record record = rollout::Record::decode(event.kv.value, known_.plan->round);
    if (record.state == RolloutHost::State::done && !worked_.contains({id, known_.plan->round})) {
      fail(id + " counts as done with a version that it has not installed");
    }
    if (record.state != RolloutHost::State::due && record.ended_ms != round.records[id].ended_ms) {
      round.last_end = std::max(round.last_end, ended);
    }
    // The backup may lack the operator's retry that led to a later attempt.
    if (was_done && round.restored && record.attempts > round.records[id].attempts) {
      was_done = false;
      std::erase_if(round.done_machines, [&id](const auto& done) { return done.first == id; });
    }
    round.records[id] = record;
    round.unchecked.erase(id);
    if (record.state == RolloutHost::State::failed && !known_.plan->terms.is_standing())
      damaged_at_[id] = simulation_.world.now();
    if (record.state == RolloutHost::State::done) {
      damaged_at_.erase(id);
      round.done_machines.emplace(id, record.machine);
      if (known_.plan->terms.recheck && !record.machine.empty() && !is_in_last_wave())
        round.unchecked.insert(id);
    }
    // check_admission() makes sure that it is another machine.
    if (was_done && !record.former_hosts.empty()) {
      is_new_machine_ = true;
      return simulation_.count("a new machine");
    }
  }
  if (was_done && state_of(id) != RolloutHost::State::done && news.kind != "retry" &&
      news.reason.find("recheck") == std::string::npos) {
    fail(id + " is not done any more");
  }
}

void RolloutChecker::check_admission(const rollout::Holder& holder) {
  simulation_.count("admitted");
  const auto forbid = [&](bool broken, const char* when) {
    if (broken) fail(holder.id + " was admitted " + when);
  };
  if (!known_.plan) return forbid(true, "without a plan");
  const rollout::StoredPlan& stored = *known_.plan;
  const RolloutPlan& plan = stored.terms;
  forbid(holder.version != plan.version, "for another version");
  forbid(stored.paused || stored.aborted, "under a pause or an abort");
  forbid(known_.marked_as_restored || witnesses_.contains(holder.id),
         "although the store had gone back");
  // The model lets a request that was sent to the former cluster reach the new one.
  forbid(is_other_cluster_ && simulation_.world.now() > restored_at_ + kLatestArrival,
         "in another cluster");
  forbid(known_.round.done_machines.contains({holder.id, holder.machine}),
         "on a machine that is done");
  const auto listed = known_.listed.find(holder.id);
  forbid(stored.has_list && listed == known_.listed.end(), "although it is not listed");
  forbid(listed != known_.listed.end() && !listed->second.empty() && listed->second != holder.zone,
         "outside its listed zone");
  for (const RolloutPlan::KeepUp& term : plan.keep_up) check_capacity(holder, term);
  check_majority(holder);
  check_pair(holder);
  check_machine(holder);
  forbid(known_.round.stopped, "under a failure stop");
  forbid(known_.held.contains(holder.id), "under a hold");
  forbid(known_.holders.contains(holder.id), "while it had a permit");
  forbid(state_of(holder.id) != RolloutHost::State::due, "though done, failed or skipped");
  // A host goes by its own clock, and the calendar says nothing about the time before the run.
  forbid(holder.since_ms >= calendar_.start.count() && !calendar_.is_open(holder.since_ms),
         "outside the windows");
  forbid(std::ssize(known_.holders) >= plan.limit.of(plan.fleet), "above the limit");
  const auto in_zone = std::ranges::count_if(
      known_.holders, [&](const auto& other) { return other.second.zone == holder.zone; });
  forbid(!holder.zone.empty() && plan.zone_limit && in_zone >= plan.zone_limit->value,
         "above the limit of its zone");
  const auto is_due = [this](const std::string& id) {
    return state_of(id) < RolloutHost::State::skipped;
  };
  if (std::ranges::count(plan.canaries, holder.id) == 0 &&
      std::ranges::any_of(plan.canaries, is_due) && !repairs_service(holder.id)) {
    forbid(!may_be_drained(holder.id), "before a canary");
    // Nothing but these three can refuse a canary for another host's absence.
    const bool has_partner =
        simulation_.server.store().find(registry::instance_key(kPairService, holder.id)) != nullptr;
    forbid(plan.keep_up.empty() && !members_.contains(holder.id) && !has_partner,
           "before a canary that does not need it");
    simulation_.count("ahead of the canary");
  }
  // Only the second rollout reboots under a standing plan with certainty.
  const bool may_harm = holder.id.ends_with(kDomain) && other_rollout_->known().plan &&
                        !other_rollout_->known().plan->aborted;
  forbid(may_harm && other_rollout_->has_left_drained(host_of(holder.id)),
         "for a reboot although it is away");
  forbid(may_harm && other_rollout_->has_left_damaged(host_of(holder.id)),
         "for a reboot although its upgrade has failed");
  // The first wave stays open for the canaries, and for the hosts that go ahead of them.
  if (!known_.round.past_first_wave && std::ranges::any_of(plan.canaries, is_due)) return;
  if (!known_.round.restored && !is_new_machine_) check_wave(holder, plan);
}

// A host cannot know of a change that has come after its survey.
bool RolloutChecker::may_be_drained(const std::string& id) const {
  const ModelStore& store = simulation_.server.store();
  const auto changed = drain_changes_.find(id);
  return store.find(registry::override_key(kRolloutService, id)) != nullptr ||
         store.find(registry::override_key(kPairService, id)) != nullptr ||
         (changed != drain_changes_.end() &&
          simulation_.world.now() < changed->second + kLatestArrival);
}

bool RolloutChecker::has_left_drained(const std::string& id, const char* service) const {
  const auto permit = permit_changes_.find(id);
  return known_.plan && drain_of(id, service) && permit != permit_changes_.end() &&
         idle_since(id) != 0 &&
         simulation_.world.now() >
             std::max({permit->second, drain_changes_.at(id), created_at_}) + kLatestArrival;
}

bool RolloutChecker::has_left_damaged(const std::string& id) const {
  const auto damaged = damaged_at_.find(id);
  return damaged != damaged_at_.end() && idle_since(id) != 0 &&
         simulation_.world.now() >
             std::max({damaged->second, permit_changes_.at(id), created_at_}) + kLatestArrival;
}

void RolloutChecker::set_member(const std::string& id, bool is_up) {
  const Instant now = simulation_.world.now();
  Instant& down_since = members_.try_emplace(id, Instant::max()).first->second;
  if (is_up && down_since != Instant::max()) repaired_[id] = now;
  down_since = is_up ? Instant::max() : std::min(down_since, now);
}

// A host cannot know of a death or a repair that has come after its survey.
void RolloutChecker::check_majority(const rollout::Holder& holder) {
  const Instant surveyed = simulation_.world.now() - (2 * kLatestArrival);
  const auto own = members_.find(holder.id);
  if (own == members_.end() || own->second != Instant::max()) return;
  if (repaired_.contains(holder.id) && repaired_[holder.id] > surveyed) return;
  const auto staying = std::ranges::count_if(members_, [&](const auto& other) {
    return other.first != holder.id && !known_.holders.contains(other.first) &&
           other.second > surveyed;
  });
  if (2 * staying <= std::ssize(members_)) fail(holder.id + " has taken the cluster's majority");
}

void RolloutChecker::take_pair_override(const std::string& id, const KeyValue& kv) {
  pair_changes_[id] = simulation_.world.now();
  for (const rollout::Drain& drain : rollout::drains_in(kv)) {
    if (host_of(drain.id) != id) fail(drain.id + " has drained the instance of another machine");
  }
}

// An upgrade may repair a reboot that has failed or is overdue.
void RolloutChecker::check_machine(const rollout::Holder& holder) {
  if (other_rollout_ == nullptr || overlooks_own_runs(holder.id)) return;
  for (const auto& [id, permit] : other_rollout_->known().holders) {
    if (host_of(id) != host_of(holder.id)) continue;
    const bool is_late =
        !permit.timer.empty() && simulation_.server.store().find(permit.timer) == nullptr;
    if (permit.version.empty() && (permit.is_counted() || is_late))
      return simulation_.count("repairs a reboot");
    fail(holder.id + " was admitted while its machine works under the other plan");
  }
}

// A host whose instance was out of service during its survey costs the service nothing.
void RolloutChecker::check_pair(const rollout::Holder& holder) {
  const ModelStore& store = simulation_.server.store();
  const auto is_in_pair = [&store](const std::string& id) {
    return store.find(registry::instance_key(kPairService, id)) != nullptr;
  };
  const std::string own = host_of(holder.id);
  if (!is_in_pair(own) || store.find(registry::override_key(kPairService, own)) != nullptr ||
      simulation_.world.now() < pair_changes_[own] + kLatestArrival) {
    return;
  }
  simulation_.count("pair checked");
  for (const State* state : {&known(), &other_rollout_->known()}) {
    for (const auto& [id, permit] : state->holders) {
      if (host_of(id) == own || !is_in_pair(host_of(id))) continue;
      fail(holder.id + " takes the last instance of a service while " + id + " is away");
    }
  }
  for (const auto& [id, changed] : pair_changes_) {
    if (has_left_drained(id, kPairService) || other_rollout_->has_left_drained(id, kPairService)) {
      fail(holder.id + " takes the last instance of a service while " + id + " is left drained");
    }
  }
}

// No wave follows the one that covers the whole fleet, so whoever finishes in it owes no recheck.
// That stays so if its other hosts then say "not now", and another host has to open it again.
bool RolloutChecker::is_in_last_wave() const {
  const std::vector<std::int64_t> sizes = known_.plan.value().terms.wave_sizes();
  return sizes.size() > 1 && sizes.back() == RolloutPlan::kEverybody &&
         known_.round.past_first_wave && std::ssize(begun_hosts()) > sizes[sizes.size() - 2];
}

std::set<std::string> RolloutChecker::begun_hosts() const {
  std::set<std::string> begun;
  for (const auto& [id, holder] : known_.holders) {
    if (holder.round == known_.plan.value().round) begun.insert(id);
  }
  for (const auto& [id, record] : known_.round.records) {
    if (record.begun) begun.insert(id);
  }
  return begun;
}

void RolloutChecker::check_wave(const rollout::Holder& holder, const RolloutPlan& plan) {
  const std::vector<std::int64_t> sizes = plan.wave_sizes();
  if (sizes.empty()) return;
  State::Round& round = known_.round;
  const std::set<std::string> begun = begun_hosts();
  const auto at_work = std::ranges::count_if(
      known_.holders, [&](const auto& other) { return other.second.round == holder.round; });
  const auto done = std::ranges::count_if(round.records, [](const auto& other) {
    return other.second.state == RolloutHost::State::done;
  });
  if (!round.past_first_wave && done < sizes.front()) {
    if (done + at_work >= sizes.front()) fail(holder.id + " has overfilled the first wave");
    return;
  }
  const bool opens_second = !std::exchange(round.past_first_wave, true);
  const bool opens_later =
      !begun.contains(holder.id) && std::ranges::count(sizes, std::ssize(begun)) > 0;
  if (!opens_second && !opens_later) return;
  simulation_.count("waves opened");
  if (at_work > 0) fail(holder.id + " has opened a wave while the one before was at work");
  check_soak(holder.id + " has opened a wave");
  if (!round.unchecked.empty()) {
    fail(holder.id + " has opened a wave before the recheck of " + *round.unchecked.begin());
  }
}

void RolloutChecker::check_soak(const std::string& what) {
  if (simulation_.world.now() < known_.round.last_end + known_.plan.value().terms.soak) {
    fail(what + " before the soak had passed");
  }
}

void RolloutChecker::check_capacity(const rollout::Holder& holder,
                                    const RolloutPlan::KeepUp& term) {
  const ModelStore& store = simulation_.server.store();
  const auto is_up = [&](const std::string& id) {
    const KeyValue* instance = store.find(registry::instance_key(term.service, id));
    const KeyValue* decided = store.find(registry::override_key(term.service, id));
    return instance != nullptr && instance->value.find("status=down") == std::string::npos &&
           (decided == nullptr || decided->value.find("status=") == std::string::npos);
  };
  // A host whose instance has only just come up was exempt when it read the service.
  if (!is_up(holder.id) || simulation_.world.now() < instance_changes_[holder.id] + kLatestArrival)
    return;
  const auto reboots = [this](const std::string& id) {
    return other_rollout_ != nullptr && other_rollout_->known().holders.contains(id + kDomain);
  };
  // A machine that held the other plan's permit at its survey was away already.
  const bool was_away =
      reboots(holder.id) ||
      (other_rollout_ != nullptr && other_rollout_->permit_changes_.contains(holder.id) &&
       simulation_.world.now() < other_rollout_->permit_changes_.at(holder.id) + kLatestArrival);
  const auto staying = std::ranges::count_if(instance_changes_, [&](const auto& other) {
    if (!was_away && reboots(other.first)) return false;
    return other.first != holder.id && !known_.holders.contains(other.first) && is_up(other.first);
  });
  simulation_.count("capacity checked");
  if (staying < term.instances) fail(holder.id + " was admitted with too few instances up");
}

}  // namespace conclave::sim
