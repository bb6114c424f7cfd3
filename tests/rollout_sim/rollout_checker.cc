#include "tests/rollout_sim/rollout_checker.h"

#include <algorithm>

namespace conclave::sim {

RolloutChecker::RolloutChecker(Simulation& simulation, RolloutCalendar calendar)
    : simulation_(simulation), calendar_(std::move(calendar)) {
  simulation.server.on_change = [this](const std::vector<Event>& events) { changed(events); };
}

std::int64_t RolloutChecker::now_ms() const {
  return std::chrono::floor<std::chrono::milliseconds>(simulation_.world.now().time_since_epoch())
      .count();
}

RolloutHost::State RolloutChecker::state_of(const std::string& id) const {
  const auto found = known_.round.records.find(id);
  return found == known_.round.records.end() ? RolloutHost::State::due : found->second.state;
}

void RolloutChecker::restored(State backup) {
  ++restores_;
  known_ = std::move(backup);
  known_.round.restored = true;
}

void RolloutChecker::changed(const std::vector<Event>& events) {
  RolloutEvent news;
  for (const Event& event : events) {
    if (event.kv.key == keys_.news) news = rollout::decode_news(event.kv.value);
  }
  for (const Event& event : events) {
    if (event.kv.key == keys_.plan) take_plan(event, news);
  }
  take_news(news);
  for (const Event& event : events) {
    const std::string& key = event.kv.key;
    if (key.starts_with(keys_.holders)) take_holder(event, news);
    if (key.starts_with(keys_.records)) take_record(event);
    if (key == keys_.failures) known_.stored_failures = event.kv.value;
    if (!key.starts_with(keys_.holds)) continue;
    const std::string id = rollout::Keys::id_in(keys_.holds, key);
    known_.held.erase(id);
    if (event.type == Event::Type::put) known_.held.insert(id);
  }
  check_stop();
}

void RolloutChecker::take_plan(const Event& event, const RolloutEvent& news) {
  const auto before = std::exchange(known_.plan, rollout::StoredPlan::decode(event.kv.value));
  if (!before || !known_.plan || before->round != known_.plan->round) {
    known_.round = {.restored = news.kind != "plan"};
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
  }
  const auto holder = known_.holders.find(news.host);
  if (news.kind == "failure" &&
      (holder == known_.holders.end() ||
       (holder->second.round == plan.round && !holder->second.is_counted()))) {
    ++round.failures;
    const bool first =
        !plan.terms.wave_sizes().empty() && !round.past_first_wave && !round.restored;
    if (std::ranges::count(plan.terms.canaries, news.host) > 0 ||
        (first && holder != known_.holders.end())) {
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
  if (event.type != Event::Type::put) {
    const rollout::Holder gone = known_.holders.at(id);
    known_.holders.erase(id);
    freed_.insert(gone.token);
    if (news.kind != "release" || news.reason == "order") return;
    simulation_.count("released at the deadline");
    if (!gone.is_late(now_ms()) || !known_.plan || !known_.plan->terms.release_overdue) {
      fail(id + " has lost its permit without cause");
    }
    return;
  }
  const rollout::Holder holder = rollout::Holder::decode(id, event.kv.value, 0);
  if (holder.overdue && !holder.is_late(now_ms())) fail(id + " is overdue before its deadline");
  if (tokens_.insert(holder.token).second) {
    check_admission(holder);
  } else if (event.kv.version == 1) {
    simulation_.count("put back");
    if (restores_ == 0) fail("the permit of " + id + " has come back");
  }
  known_.holders[id] = holder;
}

void RolloutChecker::take_record(const Event& event) {
  const std::string id = rollout::Keys::id_in(keys_.records, event.kv.key);
  const bool was_done = state_of(id) == RolloutHost::State::done;
  State::Round& round = known_.round;
  if (event.type != Event::Type::put || !known_.plan) {
    round.records.erase(id);
  } else {
    const rollout::Record record = rollout::Record::decode(event.kv.value, known_.plan->round);
    if (record.state == RolloutHost::State::done && !worked_.contains({id, known_.plan->round})) {
      fail(id + " counts as done with a version that it has not installed");
    }
    if (record.state != RolloutHost::State::due && record.ended_ms != round.records[id].ended_ms) {
      round.last_end_ms = record.ended_ms;
    }
    round.records[id] = record;
  }
  if (was_done && state_of(id) != RolloutHost::State::done) fail(id + " is not done any more");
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
  forbid(known_.round.stopped, "under a failure stop");
  forbid(known_.held.contains(holder.id), "under a hold");
  forbid(known_.holders.contains(holder.id), "while it had a permit");
  forbid(state_of(holder.id) != RolloutHost::State::due, "though done, failed or skipped");
  forbid(!calendar_.is_open(holder.since_ms), "outside the windows");
  forbid(std::ssize(known_.holders) >= plan.limit.of(plan.fleet), "above the limit");
  const auto in_zone = std::ranges::count_if(
      known_.holders, [&](const auto& other) { return other.second.zone == holder.zone; });
  forbid(!holder.zone.empty() && plan.zone_limit && in_zone >= plan.zone_limit->value,
         "above the limit of its zone");
  if (std::ranges::count(plan.canaries, holder.id) == 0) {
    for (const std::string& canary : plan.canaries) {
      forbid(state_of(canary) != RolloutHost::State::done &&
                 state_of(canary) != RolloutHost::State::skipped,
             "before a canary");
    }
  }
  if (!known_.round.restored) check_wave(holder, plan);
}

void RolloutChecker::check_wave(const rollout::Holder& holder, const RolloutPlan& plan) {
  const std::vector<std::int64_t> sizes = plan.wave_sizes();
  if (sizes.empty()) return;
  State::Round& round = known_.round;
  std::set<std::string> begun;
  std::int64_t done = 0;
  for (const auto& [id, other] : known_.holders) {
    if (other.round == holder.round) begun.insert(id);
  }
  const std::int64_t at_work = std::ssize(begun);
  for (const auto& [id, record] : round.records) {
    if (record.begun) begun.insert(id);
    if (record.state == RolloutHost::State::done) ++done;
  }
  if (done < sizes.front()) {
    if (done + at_work >= sizes.front()) fail(holder.id + " has overfilled the first wave");
    return;
  }
  const bool opens_second = !std::exchange(round.past_first_wave, true);
  const bool opens_later =
      !begun.contains(holder.id) && std::ranges::count(sizes, std::ssize(begun)) > 0;
  if (!opens_second && !opens_later) return;
  simulation_.count("waves opened");
  if (at_work > 0) fail(holder.id + " has opened a wave while the one before was at work");
  if (plan.soak.count() != 0 && holder.since_ms < round.last_end_ms + plan.soak.count()) {
    fail(holder.id + " has opened a wave before the soak had passed");
  }
}

}  // namespace conclave::sim
