#include "conclave/registry/directory_state.h"

#include <algorithm>
#include <set>
#include <utility>

#include "conclave/registry/planted_bugs.h"

namespace conclave::registry {
namespace {

KnownInstance overridden(KnownInstance known) {
  if (!known.decided) return known;
  known.instance.status = known.decided->status.value_or(known.instance.status);
  known.instance.weight = known.decided->weight.value_or(known.instance.weight);
  return known;
}

}  // namespace

bool DirectoryState::Entry::gets_requests() const {
  if (!announced) return false;
  const Instance standing{.status = announced->status, .weight = announced->weight};
  return overridden({standing, decided}).gets_requests();
}

InstancePointer DirectoryState::Service::known(const std::string& id) const {
  static const Entry none;
  const auto found = entries.find(id);
  const Entry& entry = found == entries.end() ? none : found->second;
  if (entry.announced) {
    return std::make_shared<const KnownInstance>(
        overridden({*entry.announced, entry.decided, entry.revision}));
  }
  const auto gone = missing.find(id);
  if (gone == missing.end() || !gone->second.kept) return nullptr;
  return std::make_shared<const KnownInstance>(
      overridden({gone->second.instance, entry.decided, gone->second.revision, /*missing=*/true}));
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
    if (old == keys_.end() || old->second != kv) put(now, kv);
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
      if (now < doubts_until_) keep(event.kv.key);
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

template <class Predicate>
void DirectoryState::forget_missing_if(Service& service, Predicate predicate) {
  for (auto next = service.missing.begin(); next != service.missing.end();) {
    const auto one = next++;
    if (!predicate(one->second)) continue;
    missing_since_.erase(missing_since_.find(one->second.since));
    service.stale.insert(one->first);
    service.missing.erase(one);
  }
}

template <class Change>
void DirectoryState::update(Instant now, const EntryName& name, Change change) {
  Service& service = services_[name.service];
  Entry& entry = service.entries[name.id];
  Entry before = entry;
  change(entry);
  service.stale.insert(name.id);

  const bool got = before.gets_requests();
  const bool gets = entry.gets_requests();
  const std::int64_t missing = std::ssize(service.missing);
  if (got && !entry.announced) {
    service.missing.emplace(name.id, Missing{*std::move(before.announced), before.revision, now,
                                             service.available + missing});
    missing_since_.insert(missing_since_.end(), now);
  } else if (got && !gets) {
    for (auto& [id, other] : service.missing) {
      // Never below the number of missing ones: an instance may leave, come back and leave again.
      if (other.of > missing) --other.of;
    }
  }
  service.available += static_cast<int>(gets) - static_cast<int>(got);

  if (entry.announced) {
    forget_missing_if(service, [&](const Missing& other) {
      return other.instance.id == name.id || other.instance.address == entry.announced->address;
    });
  } else if (!entry.decided) {
    service.entries.erase(name.id);
    if (service.empty()) services_.erase(name.service);
  }
}

void DirectoryState::put(Instant now, const KeyValue& kv) {
  keys_[kv.key] = kv;
  unreadable_.erase(kv.key);
  const std::optional<EntryName> name = parse_key(kv.key);
  if (!name) {
    unreadable_[kv.key] = "cannot read " + kv.key + ": the registry has no such keys";
    return;
  }
  const auto read = [&](auto result, auto& into) {
    into.reset();
    if (result) {
      into = std::move(*result);
    } else {
      unreadable_[kv.key] = result.error().message;
    }
  };
  update(now, *name, [&](Entry& entry) {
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
  unreadable_.erase(key);
  const std::optional<EntryName> name = parse_key(key);
  if (!name) return;
  update(now, *name, [&](Entry& entry) {
    if (name->kind == EntryName::Kind::instance) {
      entry.announced.reset();
    } else {
      entry.decided.reset();
    }
  });
}

void DirectoryState::expire(Instant now) {
  if (now < next_expiry()) return;
  for (auto& [name, service] : services_) {
    forget_missing_if(service,
                      [&](const Missing& one) { return now >= one.since + rule_.keep_for; });
  }
  std::erase_if(services_, [](const auto& named) { return named.second.empty(); });
  changed_ = true;
}

Instant DirectoryState::next_expiry() const {
  if (missing_since_.empty() || CONCLAVE_PLANTED(keep_for_ever)) return Instant::max();
  return *missing_since_.begin() + rule_.keep_for;
}

bool DirectoryState::keeps_missing(const Service& service) const {
  if (std::ssize(service.missing) < std::max<std::int64_t>(rule_.min, 1) ||
      CONCLAVE_PLANTED(believe_emptiness)) {
    return false;
  }
  std::int64_t of = 0;
  for (const auto& [id, one] : service.missing) of = std::max(of, one.of);
  return service.available * 100 <= (100 - rule_.percent) * of;
}

void DirectoryState::keep(const std::string& key) {
  const std::optional<EntryName> name = parse_key(key);
  if (!name || CONCLAVE_PLANTED(believe_emptiness)) return;
  const auto service = services_.find(name->service);
  if (service == services_.end()) return;
  const auto one = service->second.missing.find(name->id);
  if (one != service->second.missing.end()) one->second.kept = true;
}

// Merges the stale instances into the last view; both are sorted by id.
void DirectoryState::refresh(Service& service) const {
  if (keeps_missing(service)) {
    for (auto& [id, one] : service.missing) {
      if (!std::exchange(one.kept, true)) service.stale.insert(id);
    }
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
    if (InstancePointer known = service.known(id)) instances.push_back(std::move(known));
  }
  instances.insert(instances.end(), next, old.end());
  service.shown = std::make_shared<const ServiceView>(std::move(instances));
  service.stale.clear();
}

std::shared_ptr<const DirectoryView> DirectoryState::view() {
  DirectoryView::Services shown;
  shown.reserve(services_.size());
  for (auto& [name, service] : services_) {
    if (!service.stale.empty()) refresh(service);
    if (!service.shown->instances().empty()) shown.emplace(name, service.shown);
  }
  std::vector<std::string> unreadable;
  for (const auto& [key, why] : unreadable_) unreadable.push_back(why);
  changed_ = false;
  return std::make_shared<const DirectoryView>(revision_, std::move(shown), std::move(unreadable));
}

}  // namespace conclave::registry
