#include "conclave/console/reading/state_cache.h"

#include <algorithm>
#include <cstdlib>
#include <limits>

#include "conclave/lock/lock_list.h"
#include "conclave/registry/following/directory_state.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::console {
namespace {

// Beyond it, terms that begin and end between two refreshes are missed.
constexpr std::size_t kCandidatesFollowedClosely = 50;
// Programs that use a name only once would fill the memory with vacancies.
constexpr std::size_t kTimersForVacancies = 10'000;
// The store tells the rest of a lease in whole seconds, so a smaller difference is no renewal.
constexpr std::int64_t kExpiryPrecisionMs = 2'000;

std::unique_ptr<registry::DirectoryState> empty_directory() {
  // Gateways keep instances that have vanished together. An operator must see that they are gone.
  return std::make_unique<registry::DirectoryState>(
      registry::KeepRule{.min = std::numeric_limits<std::int64_t>::max()});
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
  for (std::size_t section = 0; section < kSections; ++section) {
    touch(static_cast<Section>(section));
  }
}

void StateCache::apply(const std::vector<Event>& events, std::int64_t now_ms) {
  std::vector<std::string> elections;  // that the present revision has touched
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

void StateCache::set_error(const Error& error, std::int64_t now_ms) {
  if (!state_.error) state_.error_since_ms = now_ms;
  state_.error = error;
  touch(Section::cluster);
}

void StateCache::set_cluster(ClusterState cluster) {
  if (cluster == state_.cluster) return;
  state_.cluster = std::move(cluster);
  touch(Section::cluster);
}

void StateCache::set_vanished(Names names) {
  state_.vanished = std::move(names);
  touch(Section::cluster);
}

void StateCache::set_missing(registry::MissingByService missing) {
  if (missing == state_.missing) return;
  state_.missing = std::move(missing);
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
    item = summarize(LockRecord{lock.queue, std::move(changed)});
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
  if (std::exchange(are_findings_old_, false)) findings_ = findings_of(state_);
  return std::exchange(is_touched_, false);
}

std::int64_t StateCache::problems() const {
  return std::ranges::count(findings_, true, &Finding::is_problem);
}

void StateCache::decode(Section section, const std::string& name, std::int64_t now_ms) {
  touch(section);
  if (section == Section::locks) return decode_queue(name, now_ms);
  if (section == Section::services) return decode_service(name, now_ms);
  state_.unreadable.erase({section, name});
  const auto earlier = state_[section].extract(name);
  CachedStore store(keys_);
  Result<summary::Summary> item =
      recipe_of(section).read(store, name, earlier ? &earlier.mapped() : nullptr, now_ms);
  if (item) {
    if (item->next_change_ms != 0) decode_at(section, name, item->next_change_ms);
    state_[section][name] = *std::move(item);
  } else if (item.error().code != Errc::not_found) {
    state_.unreadable[{section, name}] = item.error().message;
  }
}

bool StateCache::is_retained(Section section, const std::string& name, std::int64_t vacant_since_ms,
                             std::int64_t now_ms) {
  const auto& expected = section == Section::services ? expected_.services : expected_.elections;
  if (std::ranges::find(expected, name) != expected.end()) return true;
  if (vacant_since_ms == 0 || now_ms >= vacant_since_ms + kVacancyMs) return false;
  if (due_ms_.size() >= kTimersForVacancies) return false;
  decode_at(section, name, vacant_since_ms + kVacancyMs);
  return true;
}

void StateCache::decode_queue(const std::string& name, std::int64_t now_ms) {
  const std::string prefix = session::queue_prefix(name);
  CachedStore store(keys_, prefix);
  const auto earlier = state_[Section::locks].extract(name);
  if (Result<LockList> list = list_locks(store, prefix)) {
    for (ListedQueue& queue : list->queues) {
      if (queue.name != name || queue.kind != QueueKind::lock) continue;
      LockRecord lock{std::move(queue.queue)};
      for (const Contender& one : lock.queue.contenders) {
        const std::int64_t expires_ms =
            earlier ? earlier.mapped().as<LockRecord>().expiry_of(one) : 0;
        if (expires_ms != 0) lock.expires_ms[one.lease] = expires_ms;
      }
      state_[Section::locks][name] = summarize(std::move(lock));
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
    state_[Section::elections][name] = summarize(std::move(election));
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
  const bool is_empty = service.view->instances().empty();
  const auto* earlier = state_.find<ServiceRecord>(Section::services, name);
  if (earlier != nullptr && service.view->available().empty()) {
    const bool has_just_emptied = is_empty && !earlier->view->instances().empty();
    service.vacant_since_ms =
        earlier->vacant_since_ms == 0 || has_just_emptied ? now_ms : earlier->vacant_since_ms;
  }
  if (!is_empty || is_retained(Section::services, name, service.vacant_since_ms, now_ms)) {
    state_[Section::services][name] = summarize(std::move(service));
  } else {
    state_[Section::services].erase(name);
  }
}

}  // namespace conclave::console
