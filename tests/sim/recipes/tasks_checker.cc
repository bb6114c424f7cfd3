#include "tests/sim/recipes/tasks_checker.h"

#include <algorithm>
#include <ranges>
#include <string_view>
#include <utility>

#include "conclave/tasks/batch.h"

namespace conclave::sim {
namespace {

std::string overtaking(const std::string& id, const std::string& other_id, const char* which) {
  return id + " has overtaken " + other_id + ", " + which;
}

using namespace std::chrono_literals;
using EndKind = tasks::End::Kind;

constexpr std::string_view kResults = "result/";
// A session is lost at its next renewal, or when its TTL has passed without one.
constexpr Duration kNewClusterNoticedWithin = 7s;

const Event* event_for(const std::vector<Event>& events, const std::string& key) {
  const auto found = std::ranges::find(events, key, [](const Event& e) { return e.kv.key; });
  return found == events.end() ? nullptr : &*found;
}

}  // namespace

TasksChecker::TasksChecker(Simulation& simulation, QueueRules rules)
    : simulation_(simulation), rules_(std::move(rules)), keys_(rules_.name) {}

TasksChecker::RunId TasksChecker::id_of(const tasks::Attempt& attempt) {
  return {attempt.claim()->key(), attempt.claim()->fence().revision};
}

const KeyValue* TasksChecker::find(const std::string& key) const {
  return simulation_.server.store().find(key);
}

TasksChecker::History& TasksChecker::history_of(const std::string& id) {
  return ledger_.histories.at(ledger_.payloads.at(id));
}

// Null if a restore has taken the attempt back.
TasksChecker::Run* TasksChecker::find_run(const tasks::Attempt& attempt) {
  const auto history = ledger_.histories.find(attempt.state().payload);
  if (history == ledger_.histories.end()) return nullptr;
  const auto run = std::ranges::find(history->second.runs, id_of(attempt), &Run::id);
  return run == history->second.runs.end() ? nullptr : &*run;
}

bool TasksChecker::has_room(std::size_t running) const {
  const KeyValue* paused = find(keys_.paused());
  const KeyValue* limit = find(keys_.limit());
  if (paused != nullptr && paused->value == "1") return false;
  return limit == nullptr || limit->value == "0" || running < std::stoull(limit->value);
}

bool TasksChecker::must_count(const Run& run) {
  if (run.is_forgiven) return false;
  return run.fate == Fate::failed || (!run.is_restored && uses_[run.id].is_death);
}

bool TasksChecker::may_count(const Run& run) {
  if (run.is_forgiven || run.fate == Fate::put_back) return false;
  return must_count(run) || run.is_restored || uses_[run.id].may_count ||
         dead_.contains(owners_.at(run.lease));
}

void TasksChecker::changed(const std::vector<Event>& events) {
  const auto each = [&](Event::Type type, const std::string& prefix, const auto& handle) {
    for (const Event& event : events) {
      if (simulation_.failed() || event.type != type || !event.kv.key.starts_with(prefix)) continue;
      handle(event.kv.key.substr(prefix.size()), event.kv);
    }
  };
  using enum Event::Type;
  using Text = const std::string&;
  each(put, keys_.task(), [&](Text id, const KeyValue& kv) {
    if (kv.version == 1) on_arrival(id, kv.mod_revision);
  });
  each(put, keys_.root() + "payload/", [&](Text id, const KeyValue& kv) {
    if (kv.version > 1) fail("adding " + id + " has changed the task in the queue");
  });
  each(put, keys_.root() + "checkpoint/",
       [&](Text id, const KeyValue& kv) { on_checkpoint(id, kv.value); });
  each(put, std::string(kResults), [&](Text payload, const KeyValue& kv) {
    const auto history = ledger_.histories.find(payload);
    if (kv.version > 1) return fail("the finish of " + payload + " has committed twice");
    if (history == ledger_.histories.end() || !event_for(events, keys_.task(history->second.id)))
      fail("the writes of " + payload + " have committed without its finish");
  });
  each(erase, keys_.claim(), [&](Text, const KeyValue& kv) {
    if (ledger_.reserved.erase(kv.key) == 0) return on_claim_gone(kv.key, events);
    simulation_.count("reservation dropped");
  });
  each(erase, keys_.task(), [&](Text id, const KeyValue&) { on_departure(id, events); });
  each(put, keys_.claim(), [&](Text, const KeyValue& kv) {
    if (!kv.value.empty()) return on_start(kv);
    if (ledger_.claims.contains(kv.key)) fail("a reservation has replaced a claim");
    ledger_.reserved.insert(kv.key);
  });
  each(put, keys_.task(), [&](Text id, const KeyValue& kv) { on_record(id, kv); });
  if (simulation_.failed()) return;
  check_group(events);
  check_keys();
  check_reservations();
  check_batch();
  last_empty_ = unfinished_task() ? std::min(last_empty_, now()) : Instant::max();
}

void TasksChecker::on_arrival(const std::string& id, std::int64_t revision) {
  const KeyValue* payload = find(keys_.payload(id));
  if (payload == nullptr || !offers_.contains(payload->value))
    return fail(id + " has arrived without its payload");
  Offer& offer = offers_.at(payload->value);
  const Call& call = calls_[offer.call];
  if (!ledger_.histories.emplace(payload->value, History{id, revision}).second)
    return fail(payload->value + " was added twice");
  if (offer.is_refused) fail(payload->value + " was added although its producer heard otherwise");
  const auto finished = ledger_.finished_at.find(id);
  if (call.skip_done && finished != ledger_.finished_at.end() && finished->second < call.began)
    fail(id + " was not skipped although it has finished recently");
  if (finished_ids_.contains(id)) simulation_.count("added again");
  offer.was_stored = true;
  ledger_.payloads[id] = payload->value;
  last_queued_[id] = Instant::max();
  // A producer may have counted the tasks before a restore, and write after it; see
  // recipes/tasks/README.md.
  if (call.began <= restored_at_ &&
      first_writes_.try_emplace(offer.call, revision).first->second == revision) {
    const KeyValue* start = find(keys_.batch() + "start");
    if (start != nullptr && start->mod_revision == revision) ledger_.stale_start = revision;
    return;
  }
  if (std::ssize(ledger_.payloads) > rules_.max_backlog) fail("the backlog is beyond its limit");
}

void TasksChecker::on_record(const std::string& id, const KeyValue& kv) {
  const tasks::Record before = std::exchange(ledger_.records[id], tasks::Record::of(kv));
  const tasks::Record& record = ledger_.records[id];
  History& history = history_of(id);
  if (is_operating_) {
    for (Run& run : history.runs) run.is_forgiven = true;
    history.is_hurried = true;
    history.first_since = 0;
    return simulation_.count("retried by an operator");
  }
  if (kv.version == 1) return;
  if (before.state() == TaskState::running && record.state() == TaskState::waiting)
    on_yield(history);
  if (record.attempts < before.attempts && history.runs.back().fate != Fate::put_back)
    simulation_.count(before.state() == TaskState::failed ? "revived" : "given back");
  if (record.state() != TaskState::failed || before.state() == TaskState::failed) return;
  history.first_since = 0;
  const auto tried = std::ranges::count_if(
      history.runs, [](const Run& run) { return !run.is_forgiven && run.fate != Fate::put_back; });
  if (tried <= rules_.retries) return fail(id + " was set aside with attempts left");
  const Run& last = history.runs.back();
  const bool has_failed = last.fate == Fate::failed;
  const std::optional<tasks::End>& end = uses_[last.id].end;
  if (record.reason.empty() || (has_failed && end && record.reason != end->reason))
    fail(id + " was set aside without its reason");
  simulation_.count(has_failed ? "set aside after a failure" : "set aside after a death");
}

void TasksChecker::on_yield(History& history) {
  const auto put_backs = std::ranges::distance(
      history.runs | std::views::reverse |
      std::views::take_while([](const Run& run) { return run.fate == Fate::put_back; }));
  if (put_backs < 5) fail(history.id + " has lost its turn too early");
  history.first_since = 0;
  simulation_.count("yielded");
}

void TasksChecker::on_checkpoint(const std::string& id, const std::string& checkpoint) {
  Save& save = saves_.at(std::stoull(checkpoint));
  const KeyValue* claim = find(save.run.claim);
  if (claim == nullptr || claim->create_revision != save.run.fence)
    return fail("an attempt that has ended has saved a checkpoint of " + id);
  History& history = history_of(id);
  if (history.checkpoint && std::stoull(*history.checkpoint) > std::stoull(checkpoint))
    fail("the checkpoint of " + id + " has gone back");
  if (save.is_refused) fail("a checkpoint of " + id + " was saved although it was refused");
  history.checkpoint = checkpoint;
  save.was_stored = true;
}

void TasksChecker::on_claim_gone(const std::string& claim, const std::vector<Event>& events) {
  History& history = ledger_.histories.at(ledger_.claims.extract(claim).mapped());
  Run& run = history.runs.back();
  Use& use = uses_[run.id];
  const Event* task = event_for(events, keys_.task(history.id));
  const auto asks_for = [&](EndKind kind) { return use.end && use.end->kind == kind; };
  run.ended_at = now();
  if (is_operating_) {
    run.fate = Fate::removed;
  } else if (task == nullptr) {
    run.fate = Fate::expired;
    const bool has_lease = simulation_.server.store().leases().contains(run.lease);
    if (has_lease && !use.is_granted)
      fail(history.id + " has used an attempt that no take has got");
  } else if (task->type == Event::Type::erase) {
    run.fate = Fate::finished;
  } else if (tasks::Record::of(task->kv).attempts < ledger_.records.at(history.id).attempts) {
    run.fate = Fate::put_back;
  } else {
    run.fate = asks_for(EndKind::fail) ? Fate::failed : Fate::expired;
    if (asks_for(EndKind::put_back)) fail("putting " + history.id + " back has used an attempt");
  }
  const auto deaths = std::ranges::count(history.runs, Fate::expired, &Run::fate);
  if (run.fate == Fate::put_back || (run.fate == Fate::expired && deaths == 1))
    history.first_since = events.front().kv.mod_revision;
  for (Handle& handle : handles_) {
    if (id_of(*handle.attempt) != run.id) continue;
    handle.must_end_by = std::min(handle.must_end_by, now() + rules_.loss_noticed_within);
    if (run.fate != Fate::removed && !run.is_restored && handle.attempt->valid())
      fail("a valid handle of " + history.id + " has no claim");
  }
}

void TasksChecker::on_departure(const std::string& id, const std::vector<Event>& events) {
  const std::string payload = ledger_.payloads.extract(id).mapped();
  ledger_.records.erase(id);
  ++ledger_.departures;
  last_queued_[id] = now();
  if (is_operating_) return simulation_.count("removed");
  const std::vector<Run>& runs = ledger_.histories.at(payload).runs;
  if (runs.empty() || runs.back().fate != Fate::finished)
    return fail(payload + " has left the queue, and no attempt that runs has finished it");
  Use& use = uses_[runs.back().id];
  if (!use.end || use.end->kind != EndKind::finish)
    return fail(payload + " has left the queue, and its worker is not finishing it");
  if (!use.end->writes.compares.empty()) fail(payload + " has finished against its compare");
  if (!use.end->writes.success.empty() && !event_for(events, std::string(kResults) + payload))
    fail(payload + " has finished without its writes");
  use.has_finished = true;
  finished_ids_.insert(id);
  const bool must_remember = !was_full_ && rules_.done_bounds.tasks == tasks::DoneBounds().tasks;
  if (must_remember) ledger_.finished_at.emplace(id, now());
  simulation_.count("finished");
}

void TasksChecker::on_start(const KeyValue& claim) {
  const std::string& id = claim.value;
  const bool was_reserved = ledger_.reserved.erase(claim.key) > 0;
  if (was_reserved) simulation_.count("started with a reservation");
  if ((claim.version > 1 && !was_reserved) || !ledger_.records.contains(id))
    return fail("the claim of " + id + " has replaced another, or has no task");
  History& history = history_of(id);
  if (!history.runs.empty() && history.runs.back().fate == Fate::running)
    return fail(id + " has two claims");
  if (!history.runs.empty() && claim.create_revision <= history.runs.back().id.fence)
    return fail("the fence of " + id + " has not grown");
  if (!grouping_leases_.contains(claim.lease) &&
      !ledger_.fences.insert(claim.create_revision).second)
    return fail("two tasks share a fence");
  if (!has_room(ledger_.claims.size()))
    return fail(id + " has started beyond the limit, or while the queue is paused");
  const auto used = std::ranges::count_if(history.runs, [&](auto& run) { return must_count(run); });
  if (used > rules_.retries) return fail(id + " has started after its last attempt");
  const auto tried = std::ranges::count_if(
      history.runs, [](const Run& run) { return !run.is_forgiven && run.fate != Fate::put_back; });
  check_turn(id);
  check_pause(history, used);
  const RunId run{claim.key, claim.create_revision};
  history.runs.push_back({.id = run,
                          .lease = claim.lease,
                          .checkpoint = history.checkpoint,
                          .number_min = used + 1,
                          .number_max = std::min<std::int64_t>(tried, rules_.retries) + 1});
  history.first_since = 0;
  history.is_hurried = false;
  uses_[run] = {.incarnation = simulation_.server.identity().incarnation};
  ledger_.claims[claim.key] = ledger_.payloads.at(id);
  simulation_.count("started");
}

void TasksChecker::check_turn(const std::string& id) {
  const History& own = history_of(id);
  const Offer& offer = offers_.at(ledger_.payloads.at(id));
  if (!own.runs.empty() && (own.runs.back().fate != Fate::failed || own.is_hurried)) return;
  // A worker cannot know of a death after its search, which has followed both of these revisions.
  const std::int64_t searched_after = std::max(ledger_.last_start, own.added_revision);
  for (const auto& [other_id, payload] : ledger_.payloads) {
    const History& other = ledger_.histories.at(payload);
    if (other_id == id) continue;
    if (other.first_since != 0 && other.first_since < searched_after)
      return fail(overtaking(id, other_id, "whose worker has died or stopped"));
    if (!own.runs.empty() || !other.runs.empty()) continue;
    const Offer& others = offers_.at(payload);
    if (others.call == offer.call ? others.index < offer.index
                                  : others.acknowledged_at < calls_[offer.call].began)
      return fail(overtaking(id, other_id, "which has arrived earlier"));
  }
}

void TasksChecker::check_pause(const History& history, std::int64_t used) {
  if (used == 0 || history.is_hurried || !must_count(history.runs.back())) return;
  const Run& last = history.runs.back();
  const auto deaths = std::ranges::count_if(
      history.runs, [&](const Run& run) { return run.fate == Fate::expired && must_count(run); });
  if (last.fate != Fate::failed && deaths < 2) return;
  const Instant began = std::min(last.ended_at, uses_[last.id].first_end_at);
  const Duration pause = rules_.retry_pause * (1 << (used - 1));
  if (now() + 1ms < began + pause - 2 * rules_.clock_error_max)
    fail(history.id + " has not paused long enough after attempt " + std::to_string(used));
  simulation_.count(last.fate == Fate::failed ? "paused after a failure" : "paused after a death");
}

// Checks the tasks that one revision has started.
void TasksChecker::check_group(const std::vector<Event>& events) {
  if (event_for(events, keys_.timer()) != nullptr) ledger_.generation_starts = 0;
  std::vector<KeyValue> claims;
  for (const Event& event : events) {
    if (event.type == Event::Type::put && event.kv.key.starts_with(keys_.claim()) &&
        !event.kv.value.empty())
      claims.push_back(event.kv);
  }
  if (claims.empty()) return;
  ledger_.last_start = claims.front().mod_revision;
  if (event_for(events, keys_.head()) != nullptr) {
    if (ledger_.generation_starts >= rules_.done_bounds.tasks)
      fail("a generation of finished ids has outgrown its bound");
    ledger_.generation_starts += std::ssize(claims);
  }
  if (claims.size() > 1) simulation_.count("started in a group");
}

// A search of any release takes a reserved claim for a running task, so none may outlast the lock.
// After a restore, a session removes the keys that have come back one by one.
void TasksChecker::check_reservations() {
  if (ledger_.reserved.empty()) return;
  const GetResult lock = *simulation_.server.store().get(read_prefix(keys_.lock_name() + "/"));
  for (const std::string& key : ledger_.reserved) {
    const KeyValue& claim = *find(key);
    const auto is_its_lock = [&claim](const KeyValue& kv) {
      return kv.lease == claim.lease && kv.create_revision < claim.create_revision;
    };
    if (now() - 1min > restored_at_ && std::ranges::none_of(lock.kvs, is_its_lock))
      return fail("a reserved claim has outlasted the lock");
  }
}

// Each task has exactly one place, and nothing else has one.
void TasksChecker::check_keys() {
  const std::map<std::string, KeyValue>& all = simulation_.server.store().keys();
  const auto count_in = [&](const std::string& folder) {
    return std::distance(all.lower_bound(keys_.root() + folder + '/'),
                         all.lower_bound(keys_.root() + folder + '0'));
  };
  std::ptrdiff_t checkpoints = 0;
  for (const auto& [id, record] : ledger_.records) {
    if (!find(keys_.root() + record.place) || !find(keys_.payload(id)))
      return fail(id + " is lost: it has no place or no payload");
    if (history_of(id).checkpoint) ++checkpoints;
  }
  const auto places =
      count_in("waiting") + count_in("started") + count_in("retry") + count_in("failed");
  if (places != std::ssize(ledger_.records) || count_in("payload") != places)
    fail("a place or a payload was left behind");
  for (const auto& [id, record] : ledger_.records) {
    const KeyValue* output = find(keys_.output(id));
    if (record.has_output && (output == nullptr || output->value != "log of " + record.reason))
      fail(id + " has the output of another failure");
  }
  const KeyValue* head = find(keys_.head());
  if (head != nullptr &&
      all.lower_bound(keys_.waiting()) != all.lower_bound(keys_.waiting(head->value)))
    fail("a waiting task is hidden below the head");
  if (count_in("checkpoint") != checkpoints) fail("a checkpoint is lost, or was left behind");
}

// The simulation's operator does not count its removals, so those pass for finished tasks.
void TasksChecker::check_batch() {
  const GetResult counts = *simulation_.server.store().get(read_prefix(keys_.batch()));
  const KeyValue* tail = find(keys_.tail());
  const KeyValue* start = find(keys_.batch() + "start");
  if (start != nullptr && start->mod_revision == ledger_.stale_start) return;
  const std::int64_t earlier =
      start != nullptr ? session::Fields::of(start->value).number("finished").value_or(0) : 0;
  if (earlier > 0) simulation_.count("new batch");
  if (tail != nullptr &&
      tasks::finished_in_batch(keys_, counts, *tail, std::ssize(ledger_.records)) !=
          ledger_.departures - earlier)
    fail("the count of finished tasks is wrong");
}

void TasksChecker::restored(bool same_id) {
  ledger_ = backup_;
  restored_at_ = now();
  first_writes_.clear();
  for (History& history : ledger_.histories | std::views::values) {
    for (Run& run : history.runs) run.is_restored = true;
  }
  for (auto& [id, last] : last_queued_) {
    last = ledger_.records.contains(id) ? Instant::max() : std::min(last, now());
  }
  last_empty_ = unfinished_task() ? std::min(last_empty_, now()) : Instant::max();
  for (Handle& handle : handles_) {
    // Nobody can tell a store that has the former id, and the claim, from the former store.
    if (same_id && find_run(*handle.attempt) != nullptr) continue;
    const Duration within = same_id ? rules_.loss_noticed_within : kNewClusterNoticedWithin;
    handle.must_end_by = std::min(handle.must_end_by, now() + within);
  }
}

void TasksChecker::operate(const Txn& txn) {
  is_operating_ = true;
  static_cast<void>(simulation_.server.store().txn(txn));
  is_operating_ = false;
}

std::size_t TasksChecker::adds(const std::vector<NewTask>& tasks, bool skip_done) {
  for (std::size_t i = 0; i < tasks.size(); ++i) offers_[tasks[i].payload] = {calls_.size(), i};
  calls_.push_back({tasks, skip_done, now()});
  return calls_.size() - 1;
}

void TasksChecker::added(std::size_t number, const AddReport& report) {
  const Call& call = calls_[number];
  if (report.outcomes.size() != call.tasks.size()) return fail("a report omits tasks");
  for (std::size_t i = 0; i < call.tasks.size(); ++i) {
    const auto& [id, payload] = call.tasks[i];
    Offer& offer = offers_.at(payload);
    switch (report.outcomes[i]) {
      case AddOutcome::added:
        if (!offer.was_stored) fail(payload + " is lost: it was acknowledged, and never stored");
        offer.acknowledged_at = now();
        continue;
      case AddOutcome::unknown:
        if (!report.error || report.error->code != Errc::unknown_outcome)
          fail("an outcome is unknown, and the error does not say so");
        simulation_.count("add in doubt");
        continue;
      case AddOutcome::already_queued:
        // Each offer has a payload of its own.
        fail(payload + " is lost: the queue had its id with another payload");
        break;
      case AddOutcome::conflict:
        if (last_queued_[id] < call.began) fail(id + " is lost: it was not in the queue");
        if (!report.error) fail(payload + " has a conflict, and there is no error");
        simulation_.count("conflict");
        break;
      case AddOutcome::recently_done:
        if (!call.skip_done || !finished_ids_.contains(id)) fail(id + " is lost: it was skipped");
        simulation_.count("recently done");
        break;
      case AddOutcome::not_added:
        if (!report.error) return fail(payload + " was left out without an error");
        if (report.error->code == Errc::resource_exhausted) simulation_.count("no room");
    }
    offer.is_refused = true;
    // After a restore, the store may not have what its predecessor has stored.
    if (ledger_.histories.contains(payload))
      fail(payload + " was added although its producer heard otherwise");
  }
}

void TasksChecker::dies(const SimExecutor& process) {
  dead_.insert(&process);
  std::erase_if(handles_, [&](const Handle& handle) {
    if (handle.process != &process) return false;
    Use& use = uses_[id_of(*handle.attempt)];
    if (handle.attempt->valid() && !use.end) use.is_death = true;
    return true;
  });
}

void TasksChecker::found_empty(Instant asked_at) {
  if (last_empty_ < asked_at) fail("a worker has found the queue empty, which it never was");
  simulation_.count("found empty");
}

void TasksChecker::granted(const std::shared_ptr<tasks::Attempt>& attempt,
                           const SimExecutor& process) {
  const tasks::AttemptState& state = attempt->state();
  const std::string& id = state.record.id;
  const Run* run = find_run(*attempt);
  if (const auto use = uses_.find(id_of(*attempt)); use != uses_.end())
    use->second.is_granted = true;
  const bool has_claim = run != nullptr && run->fate == Fate::running;
  handles_.push_back(
      {attempt, &process, has_claim ? Instant::max() : now() + rules_.loss_noticed_within});
  if (run == nullptr) {
    const auto use = uses_.find(id_of(*attempt));
    if (use == uses_.end() || use->second.incarnation == simulation_.server.identity().incarnation)
      fail("a handle of " + id + " has no claim, or the payload of another task");
    return;
  }
  if (!has_claim && run->fate != Fate::removed && !run->is_restored && attempt->valid())
    fail("a valid handle of " + id + " has no claim");
  if (state.checkpoint != run->checkpoint) fail(id + " has started without its last checkpoint");
  if (state.record.attempts < run->number_min || state.record.attempts > run->number_max)
    fail("an attempt at " + id + " has the wrong number " + std::to_string(state.record.attempts));
  if (state.checkpoint) simulation_.count("resumed");
}

std::string TasksChecker::saves(const tasks::Attempt& attempt) {
  saves_.push_back({id_of(attempt)});
  return std::to_string(saves_.size() - 1);
}

void TasksChecker::saved(const std::string& checkpoint, const Result<void>& result) {
  Save& save = saves_.at(std::stoull(checkpoint));
  if (result && !save.was_stored) fail("a checkpoint was acknowledged, and never stored");
  if (result || result.error().code != Errc::unavailable) return;
  save.is_refused = true;
  if (save.was_stored) fail("a checkpoint was saved although it was refused");
}

Put TasksChecker::result_of(const tasks::Attempt& attempt) {
  return {.key = std::string(kResults) + attempt.state().payload, .value = "yes"};
}

void TasksChecker::ends(const tasks::Attempt& attempt, const tasks::End& end) {
  Use& use = uses_[id_of(attempt)];
  use.end = end;
  use.first_end_at = std::min(use.first_end_at, now());
  if (end.kind == EndKind::fail) use.may_count = true;
}

void TasksChecker::ended(const tasks::Attempt& attempt, const Result<TxnResult>& result) {
  Use& use = uses_[id_of(attempt)];
  const std::string& payload = attempt.state().payload;
  if (!result && result.error().code == Errc::unknown_outcome)
    return simulation_.count("end in doubt");
  if (use.end.value().kind != EndKind::finish) return;
  if (result) {
    if (!use.has_finished) fail("the finish of " + payload + " was acknowledged, and never stored");
    return;
  }
  const Run* run = find_run(attempt);
  if (run != nullptr && run->fate == Fate::finished)
    fail(payload + " has finished although its worker heard: " + result.error().message);
  if (result.error().code == Errc::not_held) simulation_.count("finish refused");
  use.end.reset();
}

void TasksChecker::hangs(const tasks::Attempt& attempt) {
  uses_[id_of(attempt)].may_count = true;
}

void TasksChecker::drops(const tasks::Attempt& attempt) {
  Use& use = uses_[id_of(attempt)];
  if (attempt.claim()->valid()) use.may_count = true;
  if (attempt.valid() && !use.end) use.is_death = true;
  std::erase_if(handles_, [&](const Handle& handle) { return handle.attempt.get() == &attempt; });
}

void TasksChecker::check_handles() {
  for (const Handle& handle : handles_) {
    if (now() > handle.must_end_by && handle.attempt->valid())
      fail("a handle of " + handle.attempt->state().record.id +
           " outlasts its removal or a restore");
  }
}

bool TasksChecker::has_task_to_start() const {
  if (!has_room(ledger_.claims.size())) return false;
  return std::ranges::any_of(ledger_.records, [&](const auto& each) {
    const tasks::Record& record = each.second;
    if (record.state() == TaskState::running) return !find(keys_.claim(record.slot));
    return record.state() == TaskState::waiting ||
           (record.state() == TaskState::retrying &&
            record.due_ms() <= now().time_since_epoch() / 1ms);
  });
}

std::optional<std::string> TasksChecker::unfinished_task() const {
  for (const auto& [id, record] : ledger_.records) {
    if (record.state() != TaskState::failed) return id;
  }
  return std::nullopt;
}

void TasksChecker::check_failed_tasks() {
  for (const auto& [id, payload] : ledger_.payloads) {
    const std::vector<Run>& runs = ledger_.histories.at(payload).runs;
    if (std::ranges::count_if(runs, [&](auto& run) { return may_count(run); }) <= rules_.retries)
      fail("a worker has survived an outage or a stop, and that has used an attempt of " + id);
  }
}

}  // namespace conclave::sim
