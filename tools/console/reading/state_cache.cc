#include "conclave/console/reading/state_cache.h"

#include <algorithm>
#include <cstdlib>
#include <limits>
#include <tuple>

#include "conclave/console/reading/left_drains.h"
#include "conclave/console/reading/planned_absences.h"
#include "conclave/lock/lock_list.h"
#include "conclave/registry/following/directory_state.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::console {
namespace {

// An election with more candidates is decoded only at refresh(), so short terms may be missed.
constexpr std::size_t kCandidatesFollowedClosely = 50;
// Limits the vacant items that are kept, because programs may use each name only once.
constexpr std::size_t kTimersForVacancies = 10'000;
// The store reports a lease's remaining time in whole seconds, so ignore smaller differences.
constexpr std::int64_t kExpiryPrecisionMs = 2'000;

constexpr std::int64_t kClockMarginMs = 3'600'000;

// etcd restarts all leases when its Raft leader changes, so a long silence might never expire.
bool may_restart_leases(const ClusterState& cluster) {
  return std::ranges::none_of(cluster.members, [](const MemberState& one) {
    return one.role < MemberState::Role::unreachable && !one.is_etcd;
  });
}

std::unique_ptr<registry::DirectoryState> empty_directory() {
  // Disable the rule that keeps vanished instances for gateways, as operators must see the loss.
  return std::make_unique<registry::DirectoryState>(
      registry::KeepRule{.min = std::numeric_limits<std::int64_t>::max()});
}

// Adjusts the findings for a user who can see only the election's queue. The queue shows no
// promotion, no pause, and no candidate that is not campaigning.
void admit_only_queue(summary::Summary& election, const std::string& why) {
  for (summary::Finding& finding : election.findings) {
    if (finding.kind == "no_leader") finding.text = "has no leader";
  }
  election.notice(Finding::kUnknown,
                  "may be paused, or have failing hooks; that is unknown, because " + why);
}

// A holder's key records when the holder began to wait, not when it got the lock. So use our own
// clock if we saw the lock being acquired, and the key's time only for earlier holders.
LockRecord next_lock_record(const LockRecord* before, QueueState queue,
                            std::int64_t loaded_revision, std::int64_t now_ms) {
  LockRecord lock{std::move(queue)};
  for (const Contender& one : lock.queue.contenders) {
    if (before != nullptr && before->expiry_of(one) != 0)
      lock.expires_ms[one.lease] = before->expiry_of(one);
    if (!one.holds) continue;
    const std::int64_t fence = one.fence.revision;
    std::int64_t& since_ms = lock.held_since_ms[fence] = now_ms;
    if (before != nullptr && before->held_since_ms.contains(fence)) {
      since_ms = before->held_since_ms.at(fence);
    } else if (before == nullptr && fence <= loaded_revision) {
      since_ms = std::clamp<std::int64_t>(one.info ? one.info->since_ms : 0, 0, now_ms);
    }
  }
  return lock;
}

}  // namespace

StateCache::StateCache(Names expected)
    : expected_(std::move(expected)), directory_(empty_directory()) {}

StateCache::~StateCache() = default;

void StateCache::touch(Section section) {
  ++generations_.at(static_cast<std::size_t>(section));
  is_touched_ = true;
  // Locks change often, and have no findings.
  if (section != Section::locks) are_findings_old_ = true;
}

void StateCache::decode_at(Section section, const std::string& name, std::int64_t time_ms) {
  std::int64_t& due_ms = due_ms_.try_emplace({section, name}, time_ms).first->second;
  due_ms = std::min(due_ms, time_ms);
}

void StateCache::load(KeyCache keys) {
  std::vector<KeyValue> instances;
  for (const KeyCache* each : {&keys_, &keys}) {
    for (const auto& [key, kv] : each->values) {
      const std::optional<Owner> owner = owner_of(kv);
      if (!owner) continue;
      decode_at(owner->section, owner->name, 0);
      if (each == &keys && owner->section == Section::services) instances.push_back(kv);
    }
  }
  for (const std::string& name : expected_.elections) decode_at(Section::locks, name, 0);
  for (const std::string& name : expected_.services) decode_at(Section::services, name, 0);
  keys_ = std::move(keys);
  loaded_revision_ = keys_.revision;
  state_.unknown.clear();
  state_.namespaces = keys_.namespaces;
  directory_ = empty_directory();
  directory_->load({}, keys_.revision, instances);
  state_.error.reset();
  state_.error_since_ms = 0;
  touch(Section::cluster);
}

void StateCache::forget() {
  keys_ = {};
  directory_ = empty_directory();
  state_ = {.error = state_.error, .error_since_ms = state_.error_since_ms};
  due_ms_.clear();
  touch_all();
}

void StateCache::touch_all() {
  for (std::size_t section = 0; section < kSections; ++section) {
    touch(static_cast<Section>(section));
  }
}

void StateCache::apply(const std::vector<Event>& events, std::int64_t now_ms) {
  std::vector<std::string> elections;  // the elections that the current revision has changed
  for (const Event& event : events) {
    const KeyValue& kv = event.kv;
    if (kv.mod_revision != keys_.revision) {
      for (const std::string& name : std::exchange(elections, {})) decode_queue(name, now_ms);
    }
    keys_.revision = kv.mod_revision;
    std::optional<Owner> owner = event.type == Event::Type::put ? owner_of(kv) : std::nullopt;
    const bool is_kept = owner.has_value();
    if (const auto old = keys_.values.find(kv.key); old != keys_.values.end()) {
      if (!owner) owner = owner_of(old->second);
      if (event.type == Event::Type::erase) note_departure(old->second);
      keys_.values.erase(old);
    }
    if (!owner) continue;
    decode_at(owner->section, owner->name, 0);
    if (owner->section == Section::services) directory_->apply({}, kv.mod_revision, {event});
    const auto* election = state_.find<ElectionRecord>(Section::elections, owner->name);
    if (owner->section == Section::locks && election != nullptr &&
        election->status.candidates.size() < kCandidatesFollowedClosely) {
      elections.push_back(owner->name);
    }
    if (is_kept) keys_.values[kv.key] = kv;
  }
}

void StateCache::note_departure(const KeyValue& last) {
  const auto name = registry::parse_key(last.key);
  if (!name || name->kind != registry::EntryName::Kind::instance) return;
  const Result<Instance> instance = registry::decode_instance(*name, last);
  if (instance && instance->status == InstanceStatus::draining) {
    withdrawn_.insert(name->service);
  } else {
    withdrawn_.erase(name->service);
  }
}

void StateCache::set_error(const Error& error, std::int64_t now_ms) {
  if (!state_.error) state_.error_since_ms = now_ms;
  state_.error = error;
  touch(Section::cluster);
}

void StateCache::set_cluster(ClusterState cluster) {
  if (cluster == state_.cluster) return;
  if (may_restart_leases(cluster) != may_restart_leases(state_.cluster))
    decode_at(Section::cluster, "", 0);
  state_.cluster = std::move(cluster);
  touch(Section::cluster);
}

void StateCache::set_vanished(Names names) {
  // An election may seem to have vanished only because its queue is not visible.
  const Visibility& visibility = keys_.visibility;
  std::erase_if(names.elections, [&visibility](const std::string& name) {
    return !visibility.shows(session::queue_prefix(name));
  });
  std::erase_if(names.services, [&visibility](const std::string& name) {
    return !visibility.shows(registry::service_prefix(name));
  });
  state_.vanished = std::move(names);
  touch(Section::cluster);
}

void StateCache::set_polled(PolledItems items) {
  for (const auto& [section, recipe] : kRecipes) {
    if (!recipe.is_polled) continue;
    const auto is_own = [own = section](const auto& item) { return item.first.first == own; };
    if (std::erase_if(state_.unreadable, is_own) + state_[section].size() > 0) touch(section);
    state_[section].clear();
  }
  for (auto& [id, item] : items) {
    touch(id.first);
    if (item) {
      state_[id.first][id.second] = *std::move(item);
    } else {
      state_.unreadable[id] = item.error().message;
    }
  }
}

void StateCache::set_bridges(registry::BridgeReport bridges) {
  if (bridges == state_.bridges) return;
  state_.bridges = std::move(bridges);
  touch(Section::services);
}

std::vector<LeaseId> StateCache::detached_leases(std::int64_t after_ms) const {
  std::vector<LeaseId> leases;
  for (const auto& [name, item] : state_[Section::locks]) {
    const auto& lock = item.as<LockRecord>();
    for (const Contender& one : lock.queue.contenders) {
      const bool is_detached = one.info && one.info->detached_ttl_s != 0;
      if (is_detached && lock.expiry_of(one) <= after_ms) leases.push_back(one.lease);
    }
  }
  return leases;
}

void StateCache::set_expiries(const std::map<LeaseId, std::int64_t>& expires_ms) {
  for (auto& [name, item] : state_[Section::locks]) {
    const auto& lock = item.as<LockRecord>();
    std::map<LeaseId, std::int64_t> changed;
    for (const Contender& one : lock.queue.contenders) {
      const auto found = expires_ms.find(one.lease);
      if (found != expires_ms.end() &&
          std::abs(found->second - lock.expiry_of(one)) > kExpiryPrecisionMs) {
        changed.insert(*found);
      }
    }
    if (changed.empty()) continue;
    changed.insert(lock.expires_ms.begin(), lock.expires_ms.end());
    item = summarize(LockRecord{lock.queue, std::move(changed), lock.held_since_ms});
    touch(Section::locks);
  }
}

bool StateCache::refresh(std::int64_t now_ms) {
  std::vector<std::pair<Section, std::string>> due;
  std::erase_if(due_ms_, [&](const auto& each) {
    if (each.second <= now_ms) due.push_back(each.first);
    return each.second <= now_ms;
  });
  for (const auto& [section, name] : due) decode(section, name, now_ms);
  if (std::exchange(are_findings_old_, false)) {
    std::vector<Finding> left_drains = find_left_drains(keys_, state_);
    find_planned_absences(keys_, state_, now_ms, left_drains);
    state_.left_drains = std::move(left_drains);
    const std::vector<Finding> before = std::exchange(findings_, findings_of(state_));
    // A change can affect other sections. For example, a released permit changes the findings of
    // services and elections, and an override changes the findings of rollouts.
    const auto text = [](const Finding& one) { return std::tie(one.name, one.text, one.subjects); };
    if (!std::ranges::equal(before, findings_, {}, text, text)) {
      ++generations_.at(static_cast<std::size_t>(Section::services));
      ++generations_.at(static_cast<std::size_t>(Section::elections));
      ++generations_.at(static_cast<std::size_t>(Section::rollouts));
    }
  }
  return std::exchange(is_touched_, false);
}

std::int64_t StateCache::problems() const {
  return std::ranges::count(findings_, true, &Finding::is_problem);
}

std::string StateCache::why_incomplete(Section section) const {
  // The queues of locks and elections can have any key, so these sections have no root prefix.
  const bool has_root = section > Section::elections;
  return keys_.visibility.why_incomplete(has_root ? std::string(recipe_of(section).root) : "");
}

bool StateCache::is_expected(Section section, const std::string& name) const {
  const auto& expected = section == Section::services ? expected_.services : expected_.elections;
  const bool may_be = section == Section::services || section <= Section::elections;
  return may_be && std::ranges::contains(expected, name);
}

// Marks an item as unknown. If the item is expected, this is a problem, so that monitoring fails.
void StateCache::hide(Section section, const std::string& name, const std::string& prefix) {
  touch(section);
  state_[section].erase(name);
  state_.unknown[{section, name}] = {is_expected(section, name), Finding::kUnknown,
                                     "is unknown, because " + keys_.visibility.why_hidden(prefix)};
}

void StateCache::decode(Section section, const std::string& name, std::int64_t now_ms) {
  touch(section);
  if (section == Section::cluster) return decode_silences(now_ms);
  if (section == Section::locks) return decode_queue(name, now_ms);
  if (const std::string prefix = recipe_of(section).prefixes_of(name).front();
      !keys_.visibility.shows(prefix)) {
    return hide(section, name, prefix);
  }
  if (section == Section::services) return decode_service(name, now_ms);
  state_.unreadable.erase({section, name});
  const auto earlier = state_[section].extract(name);
  CachedStore store(keys_);
  Result<summary::Summary> item =
      recipe_of(section).read(store, name, earlier ? &earlier.mapped() : nullptr, now_ms);
  if (item) {
    if (section == Section::rollouts) complete_rollout(*item);
    if (item->next_change_ms != 0) decode_at(section, name, item->next_change_ms);
    state_[section][name] = *std::move(item);
  } else if (item.error().code != Errc::not_found) {
    state_.unreadable[{section, name}] = item.error().message;
  }
}

void StateCache::decode_silences(std::int64_t now_ms) {
  touch_all();
  state_.silences.clear();
  for (const KeyValue& kv : keys_.below(roots::kSilences)) {
    const std::optional<ProblemId> id = ProblemId::of_key(kv.key);
    const std::optional<Silence> silence = Silence::decode(kv);
    if (!id || !silence) continue;
    if (may_restart_leases(state_.cluster)) {
      if (now_ms >= silence->until_ms + kClockMarginMs) continue;
      decode_at(Section::cluster, "", silence->until_ms + kClockMarginMs);
    }
    state_.silences.emplace(*id, *silence);
  }
}

// Adds information to a rollout's summary that is not in the rollout's own keys.
void StateCache::complete_rollout(summary::Summary& item) {
  const RolloutState& state = item.as<RolloutRecord>().state;
  if (state.outcome != RolloutState::Outcome::under_way) return;
  for (const RolloutPlan::KeepUp& kept : state.plan.keep_up) {
    const std::string prefix = registry::service_prefix(kept.service);
    if (keys_.visibility.shows(prefix)) continue;
    item.notice(Finding::kUnknown, "may wait for --keep-up; that is unknown, because " +
                                       keys_.visibility.why_hidden(prefix));
  }
}

bool StateCache::is_retained(Section section, const std::string& name, std::int64_t vacant_since_ms,
                             std::int64_t now_ms) {
  if (is_expected(section, name)) return true;
  if (vacant_since_ms == 0 || now_ms >= vacant_since_ms + kVacancyMs) return false;
  if (due_ms_.size() >= kTimersForVacancies) return false;
  decode_at(section, name, vacant_since_ms + kVacancyMs);
  return true;
}

void StateCache::decode_queue(const std::string& name, std::int64_t now_ms) {
  const std::string prefix = session::queue_prefix(name);
  if (state_.unknown.erase({Section::elections, name}) > 0) touch(Section::elections);
  if (!keys_.visibility.shows(prefix)) {
    // A finished election leaves some keys behind, but no status key of a candidate.
    const bool runs = !keys_.below(election::Keys(name).entries).empty();
    if (runs || is_expected(Section::elections, name)) hide(Section::elections, name, prefix);
    return;
  }
  CachedStore store(keys_, prefix);
  const auto earlier = state_[Section::locks].extract(name);
  if (Result<LockList> list = list_locks(store, prefix)) {
    for (ListedQueue& queue : list->queues) {
      if (queue.name != name || queue.kind != QueueKind::lock) continue;
      const LockRecord* before = earlier ? &earlier.mapped().as<LockRecord>() : nullptr;
      state_[Section::locks][name] =
          summarize(next_lock_record(before, std::move(queue.queue), loaded_revision_, now_ms));
      if (state_[Section::elections].erase(name) > 0) touch(Section::elections);
      return;
    }
  }
  decode_election(name, now_ms);
}

void StateCache::decode_election(const std::string& name, std::int64_t now_ms) {
  CachedStore store(keys_);
  Result<ElectionStatus> status = Election::status(store, name);
  if (!status) return;
  const bool has_keys = is_in_use(*status);
  const auto* earlier = state_.find<ElectionRecord>(Section::elections, name);
  if (!has_keys && earlier == nullptr && !is_retained(Section::locks, name, 0, now_ms)) return;
  touch(Section::elections);
  ElectionRecord election = earlier == nullptr ? ElectionRecord() : *earlier;
  election.update(*std::move(status), now_ms);
  if (has_keys || is_retained(Section::locks, name, election.vacant_since_ms, now_ms)) {
    summary::Summary& item = state_[Section::elections][name] = summarize(std::move(election));
    // Report only a note, as `status` does, because a failure and a shutdown look the same.
    if (!has_keys && !is_expected(Section::elections, name))
      item.findings = {{false, "no_leader", "has no candidate any more"}};
    if (const std::string root = election::Keys(name).root; !keys_.visibility.shows(root)) {
      admit_only_queue(item, keys_.visibility.why_hidden(root));
    }
  } else {
    state_[Section::elections].erase(name);
  }
}

void StateCache::decode_service(const std::string& name, std::int64_t now_ms) {
  directory_->expire(Instant() + std::chrono::seconds(1));
  const std::shared_ptr<const DirectoryView> directory = directory_->view();
  state_.unreadable.erase({Section::services, ""});
  if (!directory->unreadable().empty()) {
    state_.unreadable[{Section::services, ""}] = directory->unreadable().front();
  }
  ServiceRecord service{directory->service(name)};
  const std::string prefix = registry::service_prefix(name);
  std::vector<const KeyValue*> keys;
  for (const KeyValue& kv : keys_.below(prefix)) keys.push_back(&kv);
  service.lost = registry::Census(keys, keys_.cluster_id).lost();
  const bool is_empty = service.view->instances().empty();
  const auto* earlier = state_.find<ServiceRecord>(Section::services, name);
  if (earlier != nullptr && service.view->available().empty()) {
    const bool has_just_emptied = is_empty && !earlier->view->instances().empty();
    service.vacant_since_ms =
        earlier->vacant_since_ms == 0 || has_just_emptied ? now_ms : earlier->vacant_since_ms;
  }
  if (!is_empty) withdrawn_.erase(name);
  service.is_retired = withdrawn_.contains(name) && !is_expected(Section::services, name);
  if (!is_empty || !service.lost.empty() ||
      is_retained(Section::services, name, service.vacant_since_ms, now_ms)) {
    state_[Section::services][name] = summarize(std::move(service));
  } else {
    state_[Section::services].erase(name);
    withdrawn_.erase(name);
  }
}

}  // namespace conclave::console
