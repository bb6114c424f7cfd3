#include "conclave/rollout/rollout.h"

#include <algorithm>
#include <map>
#include <memory>
#include <mutex>
#include <ranges>
#include <set>
#include <tuple>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/base/os/stop.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/machine/blocking_follower.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/host_match.h"
#include "conclave/rollout/location/known_hosts.h"
#include "conclave/rollout/orders/orders.h"
#include "conclave/rollout/permit/acquire_machine.h"
#include "conclave/rollout/permit/rollout_keeper.h"
#include "conclave/rollout/plan/time_zones.h"
#include "conclave/rollout/rules/obstacles.h"
#include "conclave/rollout/rules/other_plans.h"
#include "conclave/rollout/status/status.h"
#include "conclave/rollout/stored/change.h"
#include "conclave/rollout/stored/drains.h"
#include "conclave/rollout/stored/host_reports.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/optional_right.h"
#include "conclave/session/store_calls.h"

namespace conclave {
namespace {

constexpr std::chrono::seconds kTryTimeout(5);
constexpr std::chrono::seconds kSkipResponseTime(5);  // a host reads its permit every second
constexpr int kConflictsMax = 100;
constexpr const char* kStartEvent = "start";

using rollout::Holder;
using rollout::Keys;
using rollout::SeenTimers;
using rollout::Snapshot;
using KeeperGoal = rollout::RolloutKeeper::Goal;

Result<void> check_name(const std::string& name) {
  return session::check_part("the rollout's name", name);
}

void pass_note(const RolloutWait& wait, const std::string& note) {
  if (wait.on_note && !note.empty()) wait.on_note(note);
}

Result<void> run_keeper(Store& store, const std::string& name, const RolloutPermit& permit,
                        KeeperGoal goal, const RolloutResult& result, const RolloutWait& wait) {
  Result<rollout::SavedPermit> saved = rollout::SavedPermit::decode(permit.saved);
  if (!saved) return saved.error();
  return machine::run_operation<semaphore::PermitKeeper>(
      store, std::make_shared<rollout::RolloutKeeper>(name, *std::move(saved), goal, result),
      wait.stop, wait.deadline,
      [&wait](const auto& fact) { pass_note(wait, rollout::note_of(fact)); });
}

// A transaction for edit() to commit. If it has no operations, there is nothing left to do.
struct Edit {
  Txn txn{};
  bool is_last = true;  // If false, edit() commits `txn`, and then asks for another transaction.
};

Edit overdue_edit(const Keys& keys, const Snapshot& snapshot, const Holder& holder,
                  std::int64_t now_ms) {
  rollout::Change change(keys, snapshot, now_ms);
  change.settle_overdue(holder);
  return {change.txn(), false};
}

void note_outage(SeenTimers& timers) {
  const std::lock_guard lock(timers.mutex);
  timers.watch.note_outage();
}

Result<Snapshot> snapshot_in(Store& store, const Keys& keys, const std::string& id,
                             const Result<TxnResult>& read, SeenTimers& timers) {
  if (!read) {
    note_outage(timers);
    return read.error();
  }
  const std::lock_guard lock(timers.mutex);
  return Snapshot::read(keys, id, *read, timers.watch, store.executor().now(), store.cluster_id());
}

Result<Snapshot> read_snapshot(Store& store, const Keys& keys, SeenTimers& timers,
                               const RolloutOrder& order, bool is_brief = false) {
  if (Result<void> good = check_name(keys.name); !good) return good.error();
  const auto read = session::commit(store, rollout::order_request(keys, order, is_brief));
  return snapshot_in(store, keys, order.host, read, timers);
}

// Reads a snapshot, and commits the transaction that `make` builds from it, retrying on conflicts.
// If `make` clears Edit::is_last, its transaction only records an overdue host, and `make` is
// called again. `counted` receives the revision at which an overdue host was last recorded.
Result<void> edit(Store& store, const Keys& keys, SeenTimers& timers, const RolloutOrder& order,
                  const std::function<Result<Edit>(const Snapshot&, std::int64_t)>& make,
                  std::int64_t* counted = nullptr, bool is_brief = false) {
  for (int conflicts = 0; conflicts < kConflictsMax;) {
    const Result<Snapshot> snapshot = read_snapshot(store, keys, timers, order, is_brief);
    if (!snapshot) return snapshot.error();
    Result<Edit> made = make(*snapshot, store.executor().wall_clock_ms());
    if (!made) return made.error();
    if (made->txn.success.empty()) return {};
    const Result<TxnResult> written = session::commit(store, std::move(made->txn));
    if (!written) return written.error();
    if (written->succeeded && made->is_last) return {};
    if (written->succeeded && counted != nullptr) *counted = written->revision;
    if (!written->succeeded) ++conflicts;
  }
  return Error{Errc::unavailable, keys.name + " changes too often; nothing was done, try again"};
}

RolloutOrder with_local_zone(RolloutOrder order, const Snapshot& snapshot) {
  const bool keeps_zone = order.kind != RolloutOrder::Kind::start && snapshot.plan &&
                          snapshot.plan->terms.windows == order.plan.windows &&
                          snapshot.plan->terms.blackouts == order.plan.blackouts;
  if (rollout::has_plan(order) && order.local_zone.empty() && !keeps_zone) {
    order.local_zone = rollout::local_zone_name();
  }
  return order;
}

// Executes an operator's command. First stores every overdue host as failed, because the operator
// has already seen that failure in status(). Set `is_store_full` only to delete a rollout from a
// store that is out of space. The transaction then omits its put, which would fail.
Result<void> carry_out(Store& store, const Keys& keys, SeenTimers& timers,
                       const RolloutOrder& order, bool is_store_full) {
  std::int64_t counted = 0;
  const auto make = [&](const Snapshot& snapshot, std::int64_t now_ms) -> Result<Edit> {
    const std::int64_t revision = snapshot.order_revision();
    if (snapshot.plan && order.if_revision != 0 && revision != order.if_revision &&
        (revision > counted || snapshot.plan_revision > order.if_revision)) {
      return Error{Errc::mismatch, keys.name + " has changed meanwhile: look at it again"};
    }
    const Holder* overdue = rollout::unsettled_holder(snapshot, now_ms);
    if (overdue != nullptr && order.kind != RolloutOrder::Kind::erase) {
      return overdue_edit(keys, snapshot, *overdue, now_ms);
    }
    Result<Txn> txn = rollout::order_txn(keys, snapshot, with_local_zone(order, snapshot), now_ms);
    if (!txn) return txn.error();
    if (is_store_full) txn->success.pop_back();
    return Edit{*std::move(txn)};
  };
  Result<void> done = edit(store, keys, timers, order, make, &counted);
  const bool is_forced =
      order.kind == RolloutOrder::Kind::erase && order.force && order.if_revision == 0;
  if (done || done.error().code != Errc::corrupt || !is_forced) return done;
  Txn txn = rollout::forced_erase_txn(keys, store.executor().wall_clock_ms());
  if (is_store_full) txn.success.pop_back();
  const Result<TxnResult> erased = session::commit(store, std::move(txn));
  return erased ? Result<void>() : erased.error();
}

// A live host acknowledges a skip, and frees its permit once its script has ended. If the host does
// not respond in time, this function frees the permit.
Result<void> await_skipped_host(Store& store, const Keys& keys, SeenTimers& timers,
                                const RolloutOrder& order) {
  const Instant deadline = store.executor().now() + kSkipResponseTime;
  for (;; sleep_for(std::chrono::milliseconds(100), std::stop_token())) {
    bool waits = false;
    const auto make = [&](const Snapshot& snapshot, std::int64_t now_ms) -> Result<Edit> {
      Txn txn = rollout::silent_host_txn(keys, snapshot, now_ms);
      waits = !txn.success.empty() && store.executor().now() < deadline;
      return waits ? Edit{} : Edit{std::move(txn)};
    };
    Result<void> done = edit(store, keys, timers, order, make);
    if (!done || !waits) return done;
  }
}

// A rollout marks a host's service instances and election candidates as out of service during its
// upgrade. Removes the marks that rollout `name` has left for host `id` below `prefix`.
Result<void> end_drains(Store& store, const std::string& prefix, const std::string& name,
                        const std::string& id) {
  for (std::string from = prefix;;) {
    const Result<GetResult> page =
        session::read(store, {.key = from, .range_end = prefix_end(prefix), .limit = 2000});
    if (!page) return page.error();
    if (page->kvs.empty()) return {};
    for (const KeyValue& kv : page->kvs) {
      KeyValue rest = kv;
      for (const rollout::Drain& drain : rollout::drains_in(kv)) {
        if (drain.rollout == name && drain.id == id) rest.value = without_drain(rest, drain);
      }
      if (rest.value != kv.value) {
        const auto written = session::commit(store, registry::replace_override(kv, rest.value));
        if (!written) return written.error();
        if (!written->succeeded) break;
      }
      from = kv.key + '\0';
    }
  }
}

// Reads the permits of all rollouts but `name`. Without permission to list the rollouts, reads only
// the rollouts in `names`.
Result<rollout::GroupSurvey> survey_other_plans(Store& store, const std::string& name,
                                                std::set<std::string> names = {}) {
  const session::ScopedOptionalRight optional;
  rollout::GroupSurvey survey{.needs_all_guards = false};
  const Result<std::vector<std::string>> all = Rollout::names(store);
  if (!all && all.error().code != Errc::permission_denied) return all.error();
  if (all) names.insert(all->begin(), all->end());
  for (const std::string& other : names) {
    if (other == name) continue;
    const Keys keys(other);
    const Result<GetResult> read = session::read(store, {keys.shared, prefix_end(keys.shared)});
    if (!read && read.error().code != Errc::permission_denied) return read.error();
    if (read) rollout::add_other_plan(keys, read->kvs, RolloutRequest{}, survey);
  }
  return survey;
}

// Turns changes to a rollout's plan, permits and failures into the events of Rollout::watch().
class EventReader {
 public:
  explicit EventReader(const Keys& keys) : keys_(keys) {}

  std::vector<RolloutEvent> take(const machine::Loaded& loaded) {
    holders_.clear();
    timers_.clear();
    plan_ = {};
    failures_.clear();
    may_have_late_recheck_ = true;
    for (const KeyValue& kv : loaded.kvs) remember(kv);
    if (!loaded.gap) return {};
    return {{"gap", "", plan_.terms.version, "the store has compacted or lost events",
             loaded.revision}};
  }

  // Returns the events of one revision. A transaction normally describes its event in the key
  // `news`. A plain success does not, so that it can be recorded while the store is out of space.
  // So if a permit is deleted and `news` is not written, the permit's host has succeeded.
  std::vector<RolloutEvent> take(const machine::Advanced& advanced) {
    const std::string stop_before = stop();
    may_have_late_recheck_ = true;
    std::vector<RolloutEvent> events;
    std::optional<RolloutEvent> news;
    for (const Event& event : advanced.events) {
      const KeyValue& kv = event.kv;
      if (event.type == Event::Type::put) {
        remember(kv);
        if (kv.key == keys_.news) news = rollout::decode_news(kv.value);
        if (kv.key.starts_with(keys_.holders) && kv.version == 1) {
          events.push_back({kStartEvent, holders_[kv.key].id, holders_[kv.key].version});
        }
      } else if (kv.key == keys_.plan) {
        news = {"delete", "", plan_.terms.version};
      } else if (kv.key == keys_.failures) {
        failures_.clear();
      } else if (kv.key.starts_with(keys_.timers)) {
        timers_.erase(kv.key);
      } else if (const auto gone = holders_.extract(kv.key)) {
        events.push_back({"success", gone.mapped().id, gone.mapped().version});
      }
    }
    if (news) events = {*std::move(news)};
    if (!stop().empty() && stop_before.empty()) {
      events.push_back({"stop", "", plan_.terms.version, stop()});
    }
    for (RolloutEvent& event : events) event.revision = advanced.revision;
    std::erase_if(events, [this](const RolloutEvent& event) { return was_predicted(event); });
    return events;
  }

  // Returns failure events for overdue hosts. A watcher uses this if it lacks permission to store
  // the failures. If another process stores a failure later, its event is not reported again.
  std::vector<RolloutEvent> predict_overdue(const Snapshot& snapshot, std::int64_t now_ms) {
    std::vector<RolloutEvent> events = rollout::events_of_overdue(keys_, snapshot, now_ms);
    std::erase_if(events, [this](const RolloutEvent& event) {
      return !predicted_.emplace(event.kind, event.host, event.reason).second;
    });
    return events;
  }

  // Call this after reading the store to look for overdue health checks. The watch does not see the
  // keys of pending checks, so each change to the rollout makes a new read necessary.
  void on_counted() { may_have_late_recheck_ = false; }

  bool has_unsettled_holder(SeenTimers& seen, Instant now, std::int64_t now_ms) {
    std::vector<KeyValue> timers;
    timers.reserve(timers_.size());
    for (const auto& [key, kv] : timers_) timers.push_back(kv);
    const std::lock_guard lock(seen.mutex);
    seen.watch.observe(timers, now);
    if (seen.watch.is_running(keys_.recheck_timer)) {
      may_have_late_recheck_ = true;
    } else if (may_have_late_recheck_ && plan_.terms.recheck && plan_.terms.deadline.count() != 0) {
      return true;
    }
    return std::ranges::any_of(holders_, [&](const auto& entry) {
      Holder holder = entry.second;
      holder.timer_running = seen.watch.is_running(holder.timer);
      return holder.is_late(now_ms) && (plan_.terms.release_overdue || !holder.is_counted());
    });
  }

 private:
  bool was_predicted(const RolloutEvent& event) {
    // If the host starts a new attempt, forget the failures that we have reported for it. Otherwise
    // its next failure would be dropped as a duplicate.
    if (event.kind == kStartEvent) {
      std::erase_if(predicted_,
                    [&event](const auto& one) { return std::get<1>(one) == event.host; });
    }
    return predicted_.erase({event.kind, event.host, event.reason}) > 0;
  }
  std::string stop() const {
    return failures_.empty() ? "" : rollout::Failures::decode(failures_, plan_.round).stop;
  }
  void remember(const KeyValue& kv) {
    if (kv.key == keys_.plan) plan_ = rollout::StoredPlan::decode(kv.value).value_or(plan_);
    if (kv.key == keys_.failures) failures_ = kv.value;
    if (kv.key.starts_with(keys_.timers)) timers_[kv.key] = kv;
    if (!kv.key.starts_with(keys_.holders)) return;
    holders_[kv.key] =
        Holder::decode(Keys::id_in(keys_.holders, kv.key), kv.value, kv.mod_revision);
  }

  const Keys& keys_;
  rollout::StoredPlan plan_{};
  std::string failures_{};
  std::map<std::string, Holder> holders_{};
  std::map<std::string, KeyValue> timers_{};
  bool may_have_late_recheck_ = false;
  std::set<std::tuple<std::string, std::string, std::string>> predicted_{};
};

}  // namespace

Result<RolloutAdmission> rollout::request_permit(
    Store& store, const std::string& name, const RolloutRequest& request, bool waits,
    RolloutWait wait, const std::function<Result<GroupSurvey>(bool is_poll)>& survey) {
  Result<void> good = check_name(name);
  if (good) good = session::check_part("the id", request.id);
  if (good && !request.zone.empty()) good = session::check_part("the zone", request.zone);
  if (good && !request.machine.empty()) good = session::check_part("the machine", request.machine);
  if (good && !request.address.empty()) good = session::check_part("the address", request.address);
  if (!good) return good.error();
  if (!request.drain_host.empty()) {
    if (const auto host = registry::checked_host(request.drain_host); !host) return host.error();
  }
  if (request.ttl.count() < 1 || request.ttl > std::chrono::hours(8760)) {
    return Error{Errc::invalid_argument, "the ttl must be from a second to a year"};
  }
  if (!waits) wait = {.deadline = store.executor().now() + kTryTimeout};
  using Surveys = AcquireMachine::Surveys;
  const auto asker = std::make_shared<AcquireMachine>(
      name, request, waits, random_seed(), survey ? Surveys::always : Surveys::for_keep_up,
      store.key_namespace());
  const auto make_survey = [&](bool is_poll) {
    if (survey) return survey(is_poll);
    const session::ScopedCallLimit limit(waits ? std::nullopt : wait.deadline, wait.stop);
    return survey_other_plans(store, name);
  };
  const auto on_fact = [&](const AcquireMachine::Fact& fact) {
    if (const auto* wanted = std::get_if<AcquireMachine::SurveyWanted>(&fact)) {
      store.executor().post(
          [asker, found = make_survey(wanted->is_poll)] { asker->on_survey(found); });
    }
    const auto* refusal = std::get_if<RolloutRefusal>(&fact);
    if (refusal != nullptr && wait.on_refusal) wait.on_refusal(*refusal);
    pass_note(wait, rollout::note_of(fact));
  };
  return machine::run_operation(store, asker, wait.stop, wait.deadline, on_fact);
}

Rollout::Rollout(Store& store, std::string name)
    : store_(&store), name_(std::move(name)), timers_(std::make_shared<SeenTimers>()) {}

Result<RolloutAdmission> Rollout::try_acquire(const RolloutRequest& request) const {
  return rollout::request_permit(*store_, name_, request, false, {});
}

Result<RolloutAdmission> Rollout::acquire(const RolloutRequest& request,
                                          const RolloutWait& wait) const {
  return rollout::request_permit(*store_, name_, request, true, wait);
}

Result<void> Rollout::confirm(const RolloutPermit& permit, const RolloutWait& wait) const {
  return run_keeper(*store_, name_, permit, KeeperGoal::confirm, {}, wait);
}

Result<void> Rollout::keep(const RolloutPermit& permit, const RolloutWait& wait) const {
  return run_keeper(*store_, name_, permit, KeeperGoal::keep, {}, wait);
}

Result<void> Rollout::finish(const RolloutPermit& permit, const RolloutResult& result,
                             const RolloutWait& wait) const {
  return run_keeper(*store_, name_, permit, KeeperGoal::record, result, wait);
}

Result<bool> Rollout::release(const std::string& id) const {
  if (Result<void> good = session::check_part("the id", id); !good) return good.error();
  const Keys keys(name_, store_->key_namespace());
  bool freed = false;
  bool is_standing = false;
  const auto make = [&](const Snapshot& snapshot, std::int64_t now_ms) -> Result<Edit> {
    if (!snapshot.plan) return rollout::no_such_rollout(keys);
    is_standing = snapshot.plan->terms.is_standing();
    const Holder* own = snapshot.own();
    freed = own != nullptr && own->machine.empty();
    if (!freed) return Edit{};
    if (own->is_late(now_ms) && !own->is_counted())
      return overdue_edit(keys, snapshot, *own, now_ms);
    rollout::Change change(keys, snapshot, now_ms);
    change.finish(*own, {});
    return Edit{change.txn()};
  };
  const auto done = edit(*store_, keys, *timers_, {.kind = RolloutOrder::Kind::release, .host = id},
                         make, nullptr, /*is_brief=*/true);
  if (!done) return done.error();
  if (freed && is_standing) rollout::HostReporter(*store_, name_, id).report_success();
  return freed;
}

Result<RolloutState> Rollout::status() const {
  return rollout::read_state(*store_, name_, *timers_);
}

Result<RolloutState> rollout::read_state(Store& store, const std::string& name,
                                         SeenTimers& timers) {
  if (auto good = check_name(name); !good) return good.error();
  const Keys keys(name, store.key_namespace());
  const Result<TxnResult> read =
      session::commit(store, {.success = {Get{keys.root, prefix_end(keys.root)}}});
  Result<Snapshot> snapshot = snapshot_in(store, keys, "", read, timers);
  if (!snapshot) return snapshot.error();
  if (!snapshot->plan) return rollout::no_such_rollout(keys);
  auto services = rollout::read_kept_services(store, snapshot->plan->terms.keep_up);
  if (!services) return services.error();
  const auto evaluate = [&] {
    return rollout::state_in(keys, *snapshot, std::get<GetResult>(read->results.front()).kvs,
                             *services, store.executor().wall_clock_ms());
  };
  RolloutState state = evaluate();
  if (state.shortage || (state.waiting > 0 && !services->readable.empty())) {
    std::set<std::string> draining;
    for (const KeptServices::Service& service : services->readable) {
      for (const Drain& drain : drains_of(service)) draining.insert(drain.rollout);
    }
    Result<GroupSurvey> others = survey_other_plans(store, name, std::move(draining));
    if (!others) return others.error();
    services->other_permits = std::move(others->other_permits);
    if (!services->other_permits.empty()) state = evaluate();
  }
  // A host whose address matches no instance is flagged as misconfigured. The host may run services
  // that the plan does not name, so read all services before flagging the host.
  if (std::ranges::any_of(state.hosts, &RolloutHost::uncovered)) {
    auto machines = rollout::read_machines(store);
    if (!machines) return machines.error();
    services->machines = *std::move(machines);
    state = evaluate();
  }
  return state;
}

Result<RolloutTerms> Rollout::terms() const {
  const Keys keys(name_, store_->key_namespace());
  const auto snapshot = read_snapshot(*store_, keys, *timers_, {.kind = RolloutOrder::Kind::start});
  if (!snapshot) return snapshot.error();
  if (!snapshot->plan) return rollout::no_such_rollout(keys);
  const std::int64_t now_ms = store_->executor().wall_clock_ms();
  return RolloutTerms{.plan = rollout::terms_of(*snapshot),
                      .revision = snapshot->order_revision(),
                      .stopped = !failures_with_overdue(keys, *snapshot, now_ms).stop.empty(),
                      .inherited = snapshot->plan->inherited,
                      .local_zone = snapshot->plan->local_zone};
}

Result<std::string> rollout::find_host_of(Store& store, const std::string& name,
                                          const std::string& text) {
  const Keys keys(name, store.key_namespace());
  SeenTimers timers;
  const auto snapshot = read_snapshot(store, keys, timers, {.host = text}, /*is_brief=*/true);
  if (!snapshot) return snapshot.error();
  // If there is no plan, return the text unchanged. The command reports the error later.
  if (!snapshot->plan || snapshot->latest_serial != 0 || snapshot->record_revision != 0 ||
      std::ranges::contains(snapshot->plan->terms.canaries, text))
    return text;
  const session::ScopedOptionalRight optional;
  const auto hosts = read_hosts(store, keys.root);
  if (!hosts) return hosts.error();
  Result<std::string> id = find_host_id(*hosts, text, HostRecord::Kind::rollout, name);
  if (id || id.error().code != Errc::not_found) return id;
  std::vector<std::string> ids;
  for (const HostRecord& one :
       *hosts | std::views::transform(&KnownHost::records) | std::views::join) {
    if (one.kind == HostRecord::Kind::rollout && one.item == name) ids.push_back(one.id);
  }
  const std::string why = snapshot->plan->has_list ? " is not in the list of hosts"
                                                   : " has never asked " + name + " for a permit";
  return Error{Errc::not_found, printable(text + why + nearest_name(text, ids))};
}

Result<void> Rollout::order(const RolloutOrder& given) const {
  using enum RolloutOrder::Kind;
  RolloutOrder order = given;
  if (auto good = rollout::check_order(order, store_->executor().wall_clock_ms()); !good) {
    return good;
  }
  if (!order.host.empty()) {
    const Result<std::string> id = rollout::find_host_of(*store_, name_, order.host);
    if (!id && id.error().code != Errc::not_found) return id.error();
    // Refuse an unknown name: after a typo, the intended host would still upgrade.
    if (!id && !order.force && (order.kind == hold || order.kind == skip || order.kind == retire))
      return Error{Errc::invalid_argument,
                   id.error().message + "; if the name is right, add --force"};
    order.host = id.value_or(order.host);
  }
  const Keys keys(name_, store_->key_namespace());
  Result<void> done = carry_out(*store_, keys, *timers_, order, /*is_store_full=*/false);
  if (done && order.kind == skip) return await_skipped_host(*store_, keys, *timers_, order);
  if (done && order.kind == retire) {
    done = end_drains(*store_, registry::registry_prefix(), name_, order.host);
    if (done) done = end_drains(*store_, std::string(roots::kElections), name_, order.host);
    if (done) return done;
    return Error{done.error().code,
                 formatted("{} is retired, but drains may be left in '{}' or '{}': {}", order.host,
                           roots::kServices, roots::kElections, done.error().message)};
  }
  if (done || order.kind != erase || !machine::is_store_full(done.error())) {
    return done;
  }
  // The store is out of space, so delete the rollout again, this time without writing any key. etcd
  // might have applied the first attempt despite its error, so not_found counts as a success.
  done = carry_out(*store_, keys, *timers_, order, /*is_store_full=*/true);
  return !done && done.error().code == Errc::not_found ? Result<void>() : done;
}

Result<void> Rollout::count_overdue() const {
  const Keys keys(name_, store_->key_namespace());
  return edit(*store_, keys, *timers_, {}, [&keys](const Snapshot& snapshot, std::int64_t now_ms) {
    const Holder* overdue = rollout::unsettled_holder(snapshot, now_ms);
    return overdue == nullptr ? Edit{} : overdue_edit(keys, snapshot, *overdue, now_ms);
  });
}

Result<void> Rollout::watch(const std::function<void(const RolloutEvent&)>& on_event,
                            const RolloutWait& wait) const {
  if (auto good = check_name(name_); !good) return good;
  const Keys keys(name_, store_->key_namespace());
  // Requests to the store must end by the wait's deadline. The callbacks have no such limit.
  std::optional<Instant> requests_end = wait.deadline;
  // Even if the deadline has already passed, allow one second to read the plan.
  if (requests_end)
    requests_end = std::max(*requests_end, store_->executor().now() + std::chrono::seconds(1));
  const auto within_wait = [&](const auto& call) {
    const session::ScopedCallLimit limit(requests_end, wait.stop);
    return call();
  };
  const Result<GetResult> plan =
      within_wait([&] { return session::read(*store_, {.key = keys.plan, .keys_only = true}); });
  if (!plan && plan.error().code == Errc::cancelled) return {};
  if (!plan) return plan.error();
  if (plan->kvs.empty()) return rollout::no_such_rollout(keys);
  Executor& executor = store_->executor();
  auto options = machine::FollowOptions::of_prefix(keys.shared);
  options.after = plan->revision;
  options.waits_for_watch = true;
  machine::BlockingFollower follower(*store_, std::move(options));
  if (wait.on_note) wait.on_note("watching " + name_);
  EventReader reader(keys);
  const auto count_or_predict = [&] {
    const Result<void> counted = within_wait([this] {
      const session::ScopedOptionalRight optional;
      return count_overdue();
    });
    if (counted) return reader.on_counted();
    if (counted.error().code != Errc::permission_denied) return;
    const Result<Snapshot> snapshot =
        within_wait([&] { return read_snapshot(*store_, keys, *timers_, {}); });
    if (!snapshot) return;
    reader.on_counted();
    std::ranges::for_each(reader.predict_overdue(*snapshot, executor.wall_clock_ms()),
                          std::cref(on_event));
  };
  bool is_unreachable = false;
  const Instant end = wait.deadline.value_or(Instant::max());
  for (Instant count_at{}; !wait.stop.stop_requested() && executor.now() < end;) {
    if (executor.now() >= count_at) {
      if (is_unreachable) {
        note_outage(*timers_);
      } else if (reader.has_unsettled_holder(*timers_, executor.now(), executor.wall_clock_ms())) {
        count_or_predict();
      }
      count_at = executor.now() + std::chrono::seconds(1);
    }
    const auto update = follower.next(wait.stop, std::min(end, count_at));
    if (!update) continue;
    if (const auto* loaded = std::get_if<machine::Loaded>(&*update)) {
      std::ranges::for_each(reader.take(*loaded), std::cref(on_event));
    } else if (const auto* advanced = std::get_if<machine::Advanced>(&*update)) {
      std::ranges::for_each(reader.take(*advanced), std::cref(on_event));
    } else if (const auto& problem = std::get<machine::Reachability>(*update).problem;
               problem && !machine::is_transient(problem->code)) {
      return *problem;
    } else if (std::exchange(is_unreachable, problem.has_value()) != problem.has_value()) {
      pass_note(wait, problem ? "waiting for the cluster: " + problem->message
                              : "watching " + name_ + " again");
    }
  }
  return {};
}

Result<std::vector<std::string>> Rollout::names(Store& store) {
  const std::string all(roots::kRollouts);
  std::vector<std::string> names;
  for (std::string from = all;;) {
    const Result<GetResult> read = session::read(
        store, {.key = from, .range_end = prefix_end(all), .limit = 1, .keys_only = true});
    if (!read) return read.error();
    if (read->kvs.empty()) return names;
    const std::string& key = read->kvs.front().key;
    const std::size_t slash = key.find('/', all.size());
    if (slash == std::string::npos) {
      from = key + '\0';
      continue;
    }
    // A deleted rollout may leave keys behind, so a rollout exists only if its plan's key does.
    const std::string root = key.substr(0, slash + 1);
    const Keys keys(Keys::id_in(all, key.substr(0, slash)));
    const bool ours = keys.root == root;
    if (ours && key == keys.plan) names.push_back(keys.name);
    from = ours && key < keys.plan ? keys.plan : prefix_end(root);
  }
}

}  // namespace conclave
