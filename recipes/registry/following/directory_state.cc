#include "conclave/registry/following/directory_state.h"

#include <algorithm>
#include <set>
#include <utility>

#include "conclave/registry/planted_bugs.h"

namespace conclave::registry {

InstancePointer DirectoryState::Service::known(const std::string& id) const {
  static const Entry none;
  const auto found = entries.find(id);
  const Entry& entry = found == entries.end() ? none : found->second;
  if (missing.is_kept(id)) {
    const MissingInstances::Missing& gone = *missing.find(id);
    return std::make_shared<const KnownInstance>(KnownInstance{
        overridden(gone.instance, entry.decided), entry.decided, gone.revision, /*missing=*/true});
  }
  if (!entry.announced) return nullptr;
  return std::make_shared<const KnownInstance>(
      KnownInstance{overridden(*entry.announced, entry.decided), entry.decided, entry.revision});
}

void DirectoryState::load(Instant now, std::int64_t revision, const std::vector<KeyValue>& kvs) {
  std::set<std::string_view> present;
  for (const KeyValue& kv : kvs) present.insert(kv.key);
  std::vector<std::string> gone;
  for (const auto& [key, kv] : keys_) {
    if (!present.contains(key) && !CONCLAVE_PLANTED(keep_after_gap)) gone.push_back(key);
  }
  // In the store's order: an instance then goes before its override, which says how it left.
  std::ranges::sort(gone);
  for (const std::string& key : gone) erase(now, key);
  for (const KeyValue& kv : kvs) {
    const auto old = keys_.find(kv.key);
    if (old == keys_.end()) {
      put(now, kv);
    } else if (old->second != kv) {
      put(now, kv, now < keeps_missing_until_ && kv.mod_revision < old->second.mod_revision);
    }
  }
  revision_ = revision;
  changed_ = true;
}

void DirectoryState::apply(Instant now, std::int64_t revision, const std::vector<Event>& events) {
  for (const Event& event : events) {
    if (event.type == Event::Type::put) {
      put(now, event.kv);
    } else {
      erase(now, event.kv.key);
    }
  }
  revision_ = revision;
  changed_ = true;
}

std::vector<KeyValue> DirectoryState::sorted_keys() const {
  std::vector<KeyValue> kvs;
  kvs.reserve(keys_.size());
  for (const auto& [key, kv] : keys_) kvs.push_back(kv);
  std::ranges::sort(kvs, {}, &KeyValue::key);
  return kvs;
}

void DirectoryState::forget_missing(Service& service, const std::string& id) {
  const MissingInstances::Missing* const one = service.missing.find(id);
  if (one == nullptr) return;
  missing_since_.erase({one->since, one->instance.service, id});
  service.stale.insert(id);
  service.missing.remove(id);
}

template <class Change>
void DirectoryState::update(Instant now, const EntryName& name, bool is_rolled_back,
                            Change change) {
  Service& service = services_[name.service];
  Entry& entry = service.entries[name.id];
  const Entry before = entry;
  change(entry);
  service.stale.insert(name.id);
  stale_services_.insert(name.service);

  const bool is_instance = name.kind == EntryName::Kind::instance;
  const bool got = before.gets_requests();
  const bool gets = entry.gets_requests();
  // Draining is believed: it lasts for seconds, so it is news rather than a part of the backup.
  const bool is_outdated = is_instance && is_rolled_back && !gets && entry.announced &&
                           entry.announced->status != InstanceStatus::draining &&
                           !CONCLAVE_PLANTED(believe_backup);
  if (got && before.announced && (!entry.announced || is_outdated)) {
    forget_missing(service, name.id);
    service.missing.add({*before.announced, before.revision, now}, service.available);
    missing_since_.emplace(now, name.service, name.id);
    if (now < keeps_missing_until_ && !CONCLAVE_PLANTED(believe_emptiness))
      service.missing.keep(name.id);
  } else if (got && !gets) {
    service.missing.one_has_left();
  }
  service.available += static_cast<int>(gets) - static_cast<int>(got);

  if (entry.announced) {
    if (!is_instance || is_outdated) return;
    forget_missing(service, name.id);
    for (const std::string& id : service.missing.ids_at(entry.announced->address)) {
      forget_missing(service, id);
    }
  } else if (!entry.decided) {
    service.entries.erase(name.id);
    if (service.empty()) services_.erase(name.service);
  }
}

void DirectoryState::put(Instant now, const KeyValue& kv, bool is_rolled_back) {
  keys_[kv.key] = kv;
  if (unreadable_.erase(kv.key) > 0) shown_unreadable_.reset();
  const std::optional<EntryName> name = parse_key(kv.key);
  if (!name) {
    unreadable_[kv.key] = "cannot read " + kv.key + ": the registry has no such keys";
    shown_unreadable_.reset();
    return;
  }
  const auto read = [&](auto result, auto& into) {
    into.reset();
    if (result) {
      into = std::move(*result);
    } else {
      unreadable_[kv.key] = result.error().message;
      shown_unreadable_.reset();
    }
  };
  update(now, *name, is_rolled_back, [&](Entry& entry) {
    entry.revision = kv.mod_revision;
    if (name->kind == EntryName::Kind::instance) {
      read(decode_instance(*name, kv), entry.announced);
      if (CONCLAVE_PLANTED(forget_override)) entry.decided.reset();
    } else {
      read(decode_override(kv), entry.decided);
    }
  });
}

void DirectoryState::erase(Instant now, const std::string& key) {
  keys_.erase(key);
  if (unreadable_.erase(key) > 0) shown_unreadable_.reset();
  const std::optional<EntryName> name = parse_key(key);
  if (!name) return;
  update(now, *name, /*is_rolled_back=*/false, [&](Entry& entry) {
    if (name->kind == EntryName::Kind::instance) {
      entry.announced.reset();
    } else {
      entry.decided.reset();
    }
  });
}

void DirectoryState::expire(Instant now) {
  while (next_expiry() != Instant::max() && now >= next_expiry()) {
    const auto [since, name, id] = *missing_since_.begin();
    Service& service = services_.at(name);
    forget_missing(service, id);
    stale_services_.insert(name);
    if (service.empty()) services_.erase(name);
    changed_ = true;
  }
}

Instant DirectoryState::next_expiry() const {
  if (missing_since_.empty() || CONCLAVE_PLANTED(keep_for_ever)) return Instant::max();
  return std::get<Instant>(*missing_since_.begin()) + rule_.keep_for;
}

bool DirectoryState::keeps_missing(const Service& service) const {
  if (service.missing.count() < std::max<std::int64_t>(rule_.min, 1) ||
      CONCLAVE_PLANTED(believe_emptiness)) {
    return false;
  }
  return service.available * 100 <= (100 - rule_.percent) * service.missing.expected();
}

// Merges the stale instances into the last view; both are sorted by id.
void DirectoryState::refresh(Service& service) const {
  if (keeps_missing(service)) {
    std::set<std::string> kept = service.missing.keep_all();
    service.stale.merge(kept);
  }
  const auto id_of = [](const InstancePointer& known) -> const std::string& {
    return known->instance.id;
  };
  const auto old = service.shown->instances();
  std::vector<InstancePointer> instances;
  instances.reserve(old.size() + service.stale.size());
  auto next = old.begin();
  for (const std::string& id : service.stale) {
    const auto place = std::ranges::lower_bound(next, old.end(), id, {}, id_of);
    instances.insert(instances.end(), next, place);
    next = place != old.end() && id_of(*place) == id ? place + 1 : place;
    InstancePointer known = service.known(id);
    if (known && selector_.matches(known->instance)) instances.push_back(std::move(known));
  }
  instances.insert(instances.end(), next, old.end());
  service.stale.clear();
  if (std::ranges::equal(instances, old)) return;
  service.shown = std::make_shared<const ServiceView>(std::move(instances));
}

std::shared_ptr<const DirectoryView> DirectoryState::view() {
  std::size_t largest = 0;
  for (const std::string& name : stale_services_) {
    std::shared_ptr<const ServiceView> shown;
    if (const auto found = services_.find(name); found != services_.end()) {
      refresh(found->second);
      const std::size_t count = found->second.shown->instances().size();
      if (count > 0) shown = found->second.shown;
      largest = std::max(largest, count);
    }
    shown_ = with_service(shown_, name, std::move(shown));
  }
  view_cost_ = stale_services_.size() + largest;
  stale_services_.clear();
  if (!shown_unreadable_) {
    std::vector<std::string> unreadable;
    unreadable.reserve(unreadable_.size());
    for (const auto& [key, why] : unreadable_) unreadable.push_back(why);
    view_cost_ += unreadable.size();
    shown_unreadable_ = std::make_shared<const std::vector<std::string>>(std::move(unreadable));
  }
  changed_ = false;
  return std::make_shared<const DirectoryView>(
      DirectoryView(revision_, {shown_, shown_unreadable_}));
}

}  // namespace conclave::registry
