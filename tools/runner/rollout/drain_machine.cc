#include "conclave/runner/rollout/drain_machine.h"

#include <algorithm>
#include <chrono>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/key_namespace.h"
#include "conclave/failover/rules/drain.h"
#include "conclave/rollout/rules/groups.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::runner {
namespace {

constexpr std::int64_t kDrainPageKeys = 2000;
constexpr Duration kDrainPollInterval = std::chrono::milliseconds(250);
constexpr Duration kDrainWatchInterval = std::chrono::seconds(1);
constexpr Duration kHandOverMax = std::chrono::minutes(5);
// If a host passes its check after its deadline, its instances get this long to come up. If the
// plan's deadline is shorter, they get the length of the deadline.
constexpr Duration kOverdueGrace = std::chrono::minutes(1);

// Finds `key` in the response. An absent key gets an empty value and revisions of 0.
KeyValue key_in(const TxnResult& response, const std::string& key) {
  for (const OpResult& result : response.results) {
    for (const KeyValue& kv : std::get<GetResult>(result).kvs) {
      if (kv.key == key) return kv;
    }
  }
  return {.key = key};
}

KeyValue instance_in(const TxnResult& response, const registry::EntryName& name) {
  return key_in(response, registry::instance_key(name.service, name.id));
}

std::string permission_to_drain(const DrainTarget& target, bool is_read) {
  const registry::EntryName& name = target.instance;
  if (target.election.empty())
    return needed_permission("write", registry::instance_prefix(name.service, name.id));
  const election::Keys keys(target.election);
  return is_read ? needed_permission("read", keys.queue) : needed_permission("write", keys.drains);
}

// A follower that has become the leader during the upgrade is registered under another name.
bool has_come_back(const TxnResult& response, const registry::EntryName& name) {
  const Result<Instance> own = registry::decode_instance(name, instance_in(response, name));
  if (own) return own->status == InstanceStatus::up || may_stand_by(*own);
  const Result<Instance> leader =
      registry::decode_instance(name, key_in(response, leader_key_for(name)));
  return leader && leader->address == name.id;
}

bool takes_out_of_service(const KeyValue& override_kv) {
  const Result<InstanceOverride> decided = registry::decode_override(override_kv);
  return decided && decided->status.value_or(InstanceStatus::up) != InstanceStatus::up;
}

bool is_out_by_operator(const KeyValue& override_kv) {
  return registry::host_mark_of(override_kv).owner.empty() && takes_out_of_service(override_kv);
}

// Returns the layer of the override that belongs to the same run as `wanted`.
std::optional<rollout::Drain> drain_in(const KeyValue& override_kv, const rollout::Drain& wanted) {
  for (const rollout::Drain& drain : rollout::drains_in(override_kv)) {
    if (drain.is_same_run(wanted)) return drain;
  }
  return std::nullopt;
}

rollout::LocatedHost drained_host(const DrainMachine::Config& config) {
  const rollout::Holder& permit = config.holder;
  auto machine = rollout::LocatedHost::of(
      config.host, config.host.empty() ? config.own_hosts : permit.drain_aliases,
      permit.fingerprint.empty() ? "" : config.fingerprint, permit.drain_names);
  machine.host_name = config.host_name;
  return machine;
}

bool awaits_instances(DrainMachine::Goal goal) {
  return goal == DrainMachine::Goal::put_back || goal == DrainMachine::Goal::put_back_now;
}

DrainSurvey::Wanted wanted_for(DrainMachine::Goal goal) {
  if (awaits_instances(goal)) return DrainSurvey::Wanted::all_drains;
  return goal == DrainMachine::Goal::undo ? DrainSurvey::Wanted::own_drains
                                          : DrainSurvey::Wanted::in_service;
}

}  // namespace

DrainMachine::DrainMachine(Config config)
    : config_(std::move(config)),
      drain_{.host = config_.host,
             .rollout = config_.rollout,
             .id = config_.holder.id,
             .fingerprint = drained_host(config_).fingerprint,
             .script = rollout::digests_of(config_.script, config_.holder.version),
             .check = rollout::digests_of(config_.check, config_.holder.version)},
      receipt_key_(rollout::Keys(config_.rollout).receipt(config_.holder.id, config_.holder.token)),
      survey_(drain_, drained_host(config_), wanted_for(config_.goal), config_.scope,
              config_.awaited),
      sources_{{registry::registry_prefix(), registry::registry_prefix()},
               {std::string(roots::kElections), std::string(roots::kElections)}} {}

DrainMachine DrainMachine::keeper() const {
  DrainMachine next = *this;
  next.config_.goal = Goal::keep;
  for (Source& source : next.sources_) source.is_watched = false;
  next.pending_ = Request::none;
  next.has_ended_ = false;
  next.actions_.clear();
  return next;
}

// The driver calls this after each step, so the invariants are checked here.
std::vector<DrainMachine::Action> DrainMachine::take_actions() {
  if (pending_ == Request::write || pending_ == Request::inheritance) {
    CONCLAVE_CHECK(fenced_at_.has_value(),
                   "a drain changes before earlier requests are fenced off");
  }
  if (pending_ == Request::write && awaits_instances(config_.goal)) {
    CONCLAVE_CHECK(edited_ < awaited_, "an instance returns to service without being awaited");
  }
  CONCLAVE_CHECK(has_ended_ || pending_ != Request::none || proceed_at_ != Instant::max(),
                 "a drain would wait for ever");
  return std::exchange(actions_, {});
}

void DrainMachine::send(Instant now, Request request, Txn txn) {
  pending_ = request;
  actions_.emplace_back(machine::SendTxn{0, std::move(txn), now + machine::kRequestTimeout});
}

// Sends or resends the request of the first unfinished step.
void DrainMachine::proceed(Instant now) {
  proceed_at_ = Instant::max();
  if (!fenced_at_) {
    return send(now, Request::fence,
                {.compares = {exists(receipt_key_)}, .success = {Put{.key = receipt_key_}}});
  }
  for (paged_source_ = 0; paged_source_ < sources_.size(); ++paged_source_) {
    const Source& source = sources_[paged_source_];
    if (source.unread_from.empty()) continue;
    return send(now, Request::page,
                {.success = {Get{.key = source.unread_from,
                                 .range_end = prefix_end(source.prefix),
                                 .limit = kDrainPageKeys}}});
  }
  if (!std::exchange(is_surveyed_, true) && drains()) {
    survey_.end_first_pass(config_.has_begun);
    if (std::string why = mistake_in_flags(); !why.empty()) {
      return end(Error{Errc::refused, std::move(why)});
    }
    if (!survey_.has_own_drain()) actions_.emplace_back(Fact(FoundInService{}));
  }
  if (drains()) watch_sources();
  const std::vector<DrainTarget>& targets = survey_.targets();
  for (; inherited_ < targets.size(); ++inherited_) {
    const DrainTarget& target = targets[inherited_];
    if (!survey_.drains_to_inherit(target).empty()) return read_other_drains(now, target);
  }
  if (awaits_instances(config_.goal) && awaited_ < targets.size()) {
    if (awaited_ == 0) pass_began_ = now;
    return read_target(now, Request::await, targets[awaited_]);
  }
  while (edited_ < targets.size() && (targets[edited_].is_undrained || targets[edited_].is_spared))
    ++edited_;
  if (edited_ < targets.size()) return read_target(now, Request::target, targets[edited_]);
  if (config_.goal == Goal::drain) return finish_drain(now);
  if (config_.goal != Goal::keep) return end({});
  send(now, Request::permit,
       {.success = {Get{.key = receipt_key_}, Get{.key = drain_.permit_key()}}});
}

// Returns an error in --drain-service or --drain-host, or "". Having no instance is no error.
std::string DrainMachine::mistake_in_flags() const {
  if (!precedes_command()) return "";
  for (const std::string& name : config_.scope.services) {
    if (survey_.knows_name(name)) continue;
    return "there is no service or election " + name + "; correct --drain-service, or leave it out";
  }
  const auto is_known = [this](const std::string& host) { return survey_.knows_host(host); };
  if (config_.host.empty() || is_known(config_.host)) return "";
  const auto own = std::ranges::find_if(config_.own_hosts, is_known);
  if (own == config_.own_hosts.end() && !config_.is_host_foreign) return "";
  return "no instance is at that address, " +
         (config_.is_host_foreign ? "and it is not this machine's" : "but one is at " + *own) +
         "; correct --drain-host, or leave it out";
}

bool DrainMachine::has_found_anything() const {
  return survey_.has_own_drain() ||
         !std::ranges::all_of(survey_.targets(), &DrainTarget::is_spared);
}

void DrainMachine::finish_drain(Instant now) {
  const std::vector<DrainTarget>& targets = survey_.targets();
  if (std::ranges::all_of(targets, &DrainTarget::is_spared)) return end({});
  // Check the elections again, as a failover may have made the host a leader during the drain.
  if (drained_at_ && now >= *drained_at_ && settled_by_) {
    settled_ = 0;
    settled_by_.reset();
  }
  for (; config_.awaits_hand_over && settled_ < targets.size(); ++settled_) {
    const std::string& name = targets[settled_].election;
    if (name.empty() || targets[settled_].is_denied) continue;
    if (!drained_at_ && !settled_by_) settled_by_ = now + kHandOverMax;
    const std::string root = election::Keys(name).root;
    return send(now, Request::election,
                {.success = {session::read_queue(name, SortOrder::ascending, 0),
                             Get{.key = root, .range_end = prefix_end(root)}}});
  }
  const Instant drained_at = drained_at_.value_or(now + config_.drain_time);
  drained_at_ = drained_at;
  if (now < drained_at) {
    proceed_at_ = drained_at;
    return;
  }
  Txn txn;
  for (const std::string& service : survey_.led_services()) {
    txn.success.emplace_back(Get{.key = registry::instance_key(service, "leader")});
  }
  txn.success.empty() ? end({}) : send(now, Request::leaders, std::move(txn));
}

void DrainMachine::read_target(Instant now, Request request, const DrainTarget& target) {
  const registry::EntryName& name = target.instance;
  std::vector<std::string> keys{target.key, receipt_key_, drain_.permit_key()};
  if (target.election.empty()) keys.push_back(registry::instance_key(name.service, name.id));
  if (request == Request::await) {
    keys.push_back(leader_key_for(name));
  } else if (!target.earlier_drains.empty()) {
    keys.push_back(drain_.plan_key());
    for (const rollout::Drain& drain : target.earlier_drains) {
      keys.insert(keys.end(), {drain.permit_key(), drain.plan_key()});
    }
  }
  Txn txn;
  for (std::string& key : keys) {
    if (!key.empty()) txn.success.emplace_back(Get{.key = std::move(key)});
  }
  if (drains() && !target.election.empty()) {
    // Check read permission: without it, the command could start in the middle of the hand-over.
    const std::string queue = election::Keys(target.election).queue;
    txn.success.emplace_back(Get{.key = queue, .range_end = prefix_end(queue), .count_only = true});
  }
  send(now, request, std::move(txn));
}

void DrainMachine::read_other_drains(Instant now, const DrainTarget& target) {
  Txn txn{.success = {Get{.key = target.key}, Get{.key = drain_.permit_key()}}};
  for (const OtherDrain& other : survey_.drains_to_inherit(target)) {
    for (const std::string& key : {other.key, other.drain.permit_key(), other.drain.plan_key()}) {
      txn.success.emplace_back(Get{.key = key});
    }
  }
  send(now, Request::other_drains, std::move(txn));
}

void DrainMachine::watch_sources() {
  for (std::size_t i = 0; i < sources_.size(); ++i) {
    Source& source = sources_[i];
    if (std::exchange(source.is_watched, true)) continue;
    actions_.emplace_back(machine::StartWatch{static_cast<machine::WatchId>(i),
                                              {.key = source.prefix,
                                               .range_end = prefix_end(source.prefix),
                                               .start_revision = source.revision + 1,
                                               .no_delete = true,
                                               .seen_revision = source.revision}});
  }
}

void DrainMachine::on_watch(machine::Clocks clocks, machine::WatchId id,
                            const WatchNotice& notice) {
  using Kind = WatchNotice::Kind;
  if (has_ended_ || notice.kind == Kind::created || notice.kind == Kind::progress) return;
  if (static_cast<std::size_t>(id) >= sources_.size()) return;
  Source& source = sources_[static_cast<std::size_t>(id)];
  // Ignore a source that is being read again, because it gets a new watch afterwards.
  if (!source.is_watched) return;
  if (notice.kind != Kind::events) {
    source = {source.prefix, source.prefix};
    if (pending_ == Request::none) proceed_at_ = clocks.now + kDrainWatchInterval;
    return;
  }
  const std::size_t known = survey_.targets().size();
  if (config_.containers) survey_.add_containers(config_.containers());
  for (const Event& event : notice.events) {
    survey_.take(event.kv);
    source.revision = event.kv.mod_revision;
  }
  if (survey_.targets().size() > known && pending_ == Request::none) proceed(clocks.now);
}

void DrainMachine::on_txn(machine::Clocks clocks, std::uint64_t /*request*/,
                          const Result<TxnResult>& response) {
  if (has_ended_) return;
  const Request request = std::exchange(pending_, Request::none);
  if (!response) {
    const Error& error = response.error();
    if (error.code == Errc::permission_denied) {
      if (bears_refusal(request)) return has_ended_ ? void() : proceed(clocks.now);
      if (drains() && (request == Request::target || request == Request::write)) {
        const DrainTarget& target = survey_.targets().at(edited_);
        return end(Error{error.code, target.text() + " is not drained; " +
                                         permission_to_drain(target, request == Request::target)});
      }
    }
    if (!machine::is_transient(error.code) && error.code != Errc::resource_exhausted) {
      return end(error);
    }
    if (!std::exchange(in_outage_, true)) actions_.emplace_back(Fact(machine::Outage{error}));
    up_since_.reset();
    proceed_at_ = clocks.now + backoff_.next();
    return;
  }
  // A full store still serves reads, so the read before each write does not end an outage.
  if (request != Request::target && request != Request::other_drains) {
    backoff_.reset();
    if (std::exchange(in_outage_, false)) actions_.emplace_back(Fact(machine::OutageOver{}));
  }
  if (request == Request::fence) {
    on_fenced(*response);
  } else if (request == Request::page) {
    on_page(std::get<GetResult>(response->results.at(0)));
  } else if (request == Request::write) {
    if (response->succeeded) note_edit();
  } else if (request == Request::inheritance) {
    if (response->succeeded) ++inherited_;
  } else if (request == Request::election) {
    return on_election(clocks, *response);
  } else if (request == Request::leaders) {
    return on_leaders(*response);
  } else {
    return on_reading(clocks.now, request, *response);
  }
  proceed(clocks.now);
}

// The user may be allowed to read only this host's elections. Try the elections in the permit, and
// the elections named after the host's services, because an election usually has its service's
// name.
void DrainMachine::drop_source() {
  const std::string prefix = sources_.at(paged_source_).prefix;
  sources_.erase(sources_.begin() + static_cast<std::ptrdiff_t>(paged_source_));
  // The ids of the watches are the indices of their sources.
  for (Source& source : sources_) source.is_watched = false;
  std::vector<std::string> names = rollout::elections_in(config_.holder.groups);
  if (prefix == roots::kElections) {
    names.append_range(survey_.elected_services());
    for (const std::string& name : std::set(names.begin(), names.end())) {
      const std::string root = election::Keys(name).root;
      sources_.push_back({root, root});
    }
  } else if (drains() && prefix == registry::registry_prefix()) {
    note("no instance is drained or checked; " + needed_permission("read", prefix), true);
  } else if (drains() && names.empty()) {
    const std::string text =
        "an election would not learn of it; " + needed_permission("read", prefix);
    if (precedes_command()) return end(Error{Errc::permission_denied, text});
    lacks_permission_ = true;
  }
}

// Handles permission_denied. Returns true if the upgrade can skip the denied part and continue.
bool DrainMachine::bears_refusal(Request request) {
  if (request == Request::page && (paged_source_ > 0 || config_.is_optional)) {
    drop_source();
    return true;
  }
  if (request == Request::other_drains || request == Request::inheritance) {
    note(survey_.targets().at(inherited_++).text() +
             " may escape the drain of another rollout, because the user may not read that "
             "rollout or drain this instance",
         true);
    return true;
  }
  if (request != Request::target && request != Request::write) return false;
  DrainTarget& target = survey_.targets().at(edited_);
  if (request == Request::target && !drains()) {
    const auto is_of_other_rollout = [this](const rollout::Drain& drain) {
      return drain.rollout != config_.rollout;
    };
    const auto unknown = std::ranges::find_if(target.earlier_drains, is_of_other_rollout);
    if (unknown == target.earlier_drains.end()) return false;
    note(formatted("cannot tell whether the rollout {} still needs its drain; {}", unknown->rollout,
                   needed_permission("read", rollout::Keys(unknown->rollout).root)),
         true);
    target.earlier_drains.erase(unknown);
    return true;
  }
  if (!target.is_optional && target.earlier_drains.empty()) return false;
  const std::string right = permission_to_drain(target, request == Request::target);
  note(target.text() + (drains() ? " is not drained; " : " stays drained; ") + right, true);
  target.is_denied = lacks_permission_ = true;
  ++edited_;
  return true;
}

void DrainMachine::on_fenced(const TxnResult& response) {
  fenced_at_ = response.succeeded ? response.revision : 0;
  surveyed_from_ = response.revision;
  edited_ = 0;
  for (Source& source : sources_) source = {source.prefix, source.prefix};
}

void DrainMachine::on_page(const GetResult& page) {
  Source& source = sources_.at(paged_source_);
  if (source.revision == 0) source.revision = page.revision;
  if (config_.containers) survey_.add_containers(config_.containers());
  for (const KeyValue& kv : page.kvs) survey_.take(kv);
  source.unread_from = page.more && !page.kvs.empty() ? page.kvs.back().key + '\0' : "";
}

void DrainMachine::on_election(machine::Clocks clocks, const TxnResult& response) {
  using Kind = election::DrainVerdict::Kind;
  const DrainTarget& target = survey_.targets().at(settled_);
  const election::Keys keys(target.election);
  const auto snapshot = election::Snapshot::of(keys, response.revision,
                                               std::get<GetResult>(response.results.at(0)).kvs,
                                               std::get<GetResult>(response.results.at(1)).kvs);
  const election::DrainVerdict verdict =
      election::decide_drain_of(target.key.substr(keys.drains.size()), snapshot,
                                snapshot.observe(snapshot.history, clocks.wall_ms));
  const std::string leads = "this machine leads " + target.election;
  if (verdict.kind == Kind::failed)
    return end(Error{Errc::refused, leads + ", and " + verdict.why});
  if (verdict.kind == Kind::stay) note(leads + " during its upgrade, because " + verdict.why, true);
  if (verdict.kind == Kind::none || verdict.kind == Kind::stay) {
    ++settled_;
    return proceed(clocks.now);
  }
  if (settled_by_ && clocks.now >= *settled_by_) {
    return end(Error{Errc::timed_out, formatted("the election {} has not come to rest: {}",
                                                target.election, verdict.why)});
  }
  note(formatted("waiting for the election {}: {}", target.election, verdict.why));
  drained_at_.reset();
  proceed_at_ = clocks.now + kDrainPollInterval;
}

void DrainMachine::on_leaders(const TxnResult& response) {
  for (const std::string& service : survey_.led_services()) {
    const registry::EntryName name{.service = service, .id = "leader"};
    if (!survey_.is_own_leader(name, instance_in(response, name))) continue;
    note(service + " is not drained, because this machine leads its election", true);
  }
  end({});
}

void DrainMachine::on_reading(Instant now, Request request, const TxnResult& response) {
  const auto holder = rollout::Holder::decode("", key_in(response, drain_.permit_key()).value, 0);
  // The permit is gone. Wait until its keeper writes it back, or ends this operation.
  if (needs_permit() && holder.token != config_.holder.token) {
    proceed_at_ = now + kDrainPollInterval;
    return;
  }
  if (request == Request::other_drains) return inherit(now, response);
  if (request == Request::await) return await(now, response, holder);
  if (request == Request::target) return edit(now, response);
  // A wiped store can reuse the revision, so also check that the receipt has been rewritten.
  const KeyValue receipt = key_in(response, receipt_key_);
  if (receipt.mod_revision != fenced_at_ || receipt.version == 1) fenced_at_.reset();
  if (!fenced_at_ || edited_ < survey_.targets().size()) return proceed(now);
  proceed_at_ = now + kDrainWatchInterval;
}

// Always copies the other rollout's drain, because its permit does not show whether a process still
// drains new instances. The other rollout may be ending its drain right now. So also rewrite the
// source key, which makes the other rollout look for the copy; see edit().
void DrainMachine::inherit(Instant now, const TxnResult& response) {
  const DrainTarget& target = survey_.targets().at(inherited_);
  const KeyValue stored = key_in(response, target.key);
  KeyValue next = stored;
  std::set<std::string> source_keys;
  for (OtherDrain& other : survey_.drains_to_inherit(target)) {
    if (!drain_in(key_in(response, other.key), other.drain) || drain_in(stored, other.drain) ||
        key_in(response, other.drain.plan_key()).value.empty()) {
      continue;
    }
    other.drain.is_late = true;
    next.value = rollout::with_drain(next, other.drain);
    source_keys.insert(other.key);
  }
  if (source_keys.empty() || is_out_by_operator(stored)) {
    ++inherited_;
    return proceed(now);
  }
  Txn txn = registry::replace_override(stored, next.value);
  for (const std::string& key : source_keys) {
    const KeyValue source = key_in(response, key);
    txn.compares.push_back(modified_at(key, source.mod_revision));
    txn.success.emplace_back(Put{.key = key, .value = source.value});
  }
  send(now, Request::inheritance, std::move(txn));
}

void DrainMachine::await(Instant now, const TxnResult& response, const rollout::Holder& permit) {
  const Duration grace =
      std::min<Duration>(kOverdueGrace, std::chrono::milliseconds(permit.timer_ms));
  const bool has_deadline = permit.deadline_ms != 0 || permit.overdue;
  const Duration timeout = permit.overdue ? grace : Duration();
  const Instant awaits_until =
      awaits_until_.value_or(now + (has_deadline ? timeout : kWaitWithoutDeadline));
  awaits_until_ = awaits_until;
  const bool is_overdue = (permit.overdue || !has_deadline) && now >= awaits_until;
  const DrainTarget& target = survey_.targets().at(awaited_);
  const std::optional<rollout::Drain> own = drain_in(key_in(response, target.key), drain_);
  if (target.election.empty()) {
    const KeyValue instance = instance_in(response, target.instance);
    const bool is_up = has_come_back(response, target.instance);
    // An instance that an operator has taken out of service never counts as a replacement.
    const bool is_out = is_out_by_operator(key_in(response, target.key));
    const bool was_up =
        (own && !own->is_late) || (!is_out && std::ranges::contains(config_.awaited, target.key));
    const bool is_missed = was_up && !is_up;
    needs_instance_ = needs_instance_ || was_up;
    if (own && is_up && !is_out) returned_.push_back(target.key);
    if (is_missed && !instance.value.empty()) return wait_for(now, target.text(), is_overdue);
    if (was_up && has_restarted(instance)) {
      has_crashed_ = config_.is_in_service;
      note(target.text() + " has restarted");
      return wait_for(now, target.text(), is_overdue, "was still restarting");
    }
    Turnover& turnover = turnover_[target.instance.service];
    // If an instance is gone for good, an operator ends the wait by lifting its drain.
    if (is_missed) turnover.gone.push_back(target.text());
    if (is_up && !was_up && !is_out && survey_.is_own_instance(target.instance, instance)) {
      ++turnover.new_and_up;
    }
  }
  if (++awaited_ < survey_.targets().size()) return proceed(now);
  for (const auto& [service, turnover] : turnover_) {
    if (turnover.gone.size() <= turnover.new_and_up) continue;
    watch_sources();
    return wait_for(now, joined(turnover.gone, " or "), is_overdue);
  }
  const Instant up_since = up_since_.value_or(pass_began_);
  up_since_ = up_since;
  // After a crash, wait longer, so that a slow crash loop cannot pass the second wait too.
  const Duration stay_time = config_.stay_time * (has_crashed_ ? 3 : 1);
  if (!needs_instance_ || pass_began_ >= up_since + stay_time) return proceed(now);
  note("waiting until the instances have stayed up for " + go_duration(stay_time));
  await_again(now);
}

// A restart may be too quick for a health check to notice, but the new process has a new socket or
// lease. Workers with separate sockets may be replaced in turn, so one surviving socket is enough.
bool DrainMachine::has_restarted(const KeyValue& instance) {
  if (instance.value.empty()) return false;
  const std::string address = session::Fields::of(instance.value).text("address");
  auto life = config_.listeners_at ? config_.listeners_at(address) : std::set<std::string>();
  if (life.empty()) life = {formatted("lease {}", instance.lease)};
  const auto before = std::exchange(lives_.emplace(instance.key, life).first->second, life);
  return std::ranges::find_first_of(life, before) == life.end();
}

void DrainMachine::wait_for(Instant now, const std::string& instance, bool is_overdue,
                            const char* trouble) {
  if (config_.goal == Goal::put_back_now) {
    return end(Error{Errc::refused, "its instance " + instance + " is not up"});
  }
  if (is_overdue) {
    return end(
        Error{Errc::timed_out, formatted("its instance {} {} at the deadline", instance, trouble)});
  }
  note("waiting until the instance " + instance + " reports itself up");
  up_since_.reset();
  await_again(now);
}

void DrainMachine::await_again(Instant now) {
  awaited_ = 0;
  needs_instance_ = false;
  returned_.clear();
  turnover_.clear();
  proceed_at_ = now + kDrainPollInterval;
}

void DrainMachine::edit(Instant now, const TxnResult& response) {
  const DrainTarget& target = survey_.targets().at(edited_);
  const KeyValue stored = key_in(response, target.key);
  std::vector<Compare> compares{
      modified_at(receipt_key_, key_in(response, receipt_key_).mod_revision)};
  new_value_ =
      drains() ? drained_value(target, stored) : restored_value(target, response, compares);
  has_instance_ = !instance_in(response, target.instance).value.empty();
  if (new_value_ == stored.value) {
    note_edit();
    return proceed(now);
  }
  // Survey again: another rollout may have copied this drain to a new instance since the survey.
  if (!drains() && stored.mod_revision > surveyed_from_) {
    fenced_at_.reset();
    return proceed(now);
  }
  Txn txn = registry::replace_override(stored, new_value_);
  txn.compares.append_range(compares);
  send(now, Request::write, std::move(txn));
}

std::string DrainMachine::drained_value(const DrainTarget& target, const KeyValue& stored) const {
  rollout::Drain drain = drain_;
  drain.is_late = target.is_late || is_out_by_operator(stored);
  drain = drain_in(stored, drain_).value_or(drain);
  drain.script = drain_.script;
  drain.check = drain_.check;
  if (!is_out_by_operator(stored)) return rollout::with_drain(stored, drain);
  // Store our drain beneath an operator's drain, so that it stays when the operator's is lifted.
  const registry::HostMark mark = registry::host_mark_of(stored);
  if (mark.host.empty() || takes_out_of_service({.value = mark.before})) return stored.value;
  return registry::with_host_decision({.value = rollout::with_drain({.value = mark.before}, drain)},
                                      mark.host, registry::decode_override(stored).value());
}

// Also adds compares that fail if another upgrade starts under a drain that we are removing.
std::string DrainMachine::restored_value(const DrainTarget& target, const TxnResult& response,
                                         std::vector<Compare>& compares) const {
  KeyValue stored = key_in(response, target.key);
  stored.value = rollout::without_drain(stored, drain_);
  if (!config_.is_proven) return stored.value;
  for (const rollout::Drain& drain : target.earlier_drains) {
    const KeyValue permit = key_in(response, drain.permit_key());
    if (drain.is_attended(permit)) continue;
    if (drain.rollout != drain_.rollout) {
      const KeyValue plan = key_in(response, drain.plan_key());
      // A standing plan installs nothing, so its success cannot replace a failed plan.
      const bool is_replaced =
          !config_.holder.version.empty() &&
          rollout::has_replaced(key_in(response, drain_.plan_key()), config_.holder.round, plan,
                                drain.is_same_work(drain_));
      if (!plan.value.empty() && !is_replaced) continue;
      compares.push_back(modified_at(plan.key, plan.mod_revision));
    }
    compares.push_back(modified_at(permit.key, permit.mod_revision));
    stored.value = rollout::without_drain(stored, drain);
  }
  return stored.value;
}

// Called once the store has the current target's new value.
void DrainMachine::note_edit() {
  const DrainTarget& target = survey_.targets().at(edited_++);
  if (!has_instance_) return;
  const KeyValue stored{.value = new_value_};
  if (drains() || !takes_out_of_service(stored)) {
    if (std::ranges::contains(changed_, target.text())) return;
    changed_.push_back(target.text());
    if (config_.goal == Goal::keep) note("drained " + target.text());
  } else if (awaits_instances(config_.goal)) {
    const std::vector<rollout::Drain> others = rollout::drains_in(stored);
    note(target.text() + " stays out of service, because " +
             (others.empty()
                  ? "an operator has decided that"
                  : others.front().id + " has drained it in the rollout " + others.front().rollout),
         true);
  }
}

void DrainMachine::note(std::string text, bool is_warning) {
  if (!notes_.insert(text).second) return;
  actions_.emplace_back(Fact(Note{std::move(text), is_warning}));
}

void DrainMachine::on_timer(machine::Clocks clocks) {
  if (clocks.now >= proceed_at_) proceed(clocks.now);
}

void DrainMachine::give_up(machine::Clocks /*clocks*/, bool cancelled) {
  if (has_ended_) return;
  end(cancelled ? Error{Errc::cancelled, "the wait was interrupted"}
                : Error{Errc::unavailable, "no answer from the cluster in time"});
}

void DrainMachine::end(Result<void> result) {
  has_ended_ = true;
  proceed_at_ = Instant::max();
  actions_.emplace_back(Fact(machine::Ended<void>{std::move(result)}));
}

std::string DrainMachine::instances() const {
  return joined(changed_, ", ");
}

}  // namespace conclave::runner
