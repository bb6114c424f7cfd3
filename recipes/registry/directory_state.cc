#include "conclave/registry/directory_state.h"

#include <algorithm>
#include <set>
#include <utility>

#include "conclave/registry/planted_bugs.h"

namespace conclave::registry {
namespace {

KnownInstance known(const Instance& instance, const std::optional<InstanceOverride>& decided,
                    std::int64_t revision, bool missing) {
  KnownInstance shown{instance, decided, revision, missing};
  if (decided && decided->status) shown.instance.status = *decided->status;
  if (decided && decided->weight) shown.instance.weight = *decided->weight;
  return shown;
}

}  // namespace

bool DirectoryState::Entry::gets_requests() const {
  return announced && known(*announced, decided, revision, false).gets_requests();
}

void DirectoryState::load(Instant now, std::int64_t revision, const std::vector<KeyValue>& kvs) {
  std::set<std::string_view> present;
  for (const KeyValue& kv : kvs) present.insert(kv.key);
  std::vector<std::string> gone;
  for (const auto& [key, kv] : keys_) {
    if (!present.contains(key) && !CONCLAVE_PLANTED(keep_after_gap)) gone.push_back(key);
  }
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

void DirectoryState::put(Instant now, const KeyValue& kv) {
  keys_[kv.key] = kv;
  unreadable_.erase(kv.key);
  const std::optional<EntryName> name = parse_key(kv.key);
  if (!name) {
    unreadable_[kv.key] = "cannot read " + kv.key + ": the registry has no such keys";
    return;
  }
  Service& service = services_[name->service];
  Entry& entry = service.entries[name->id];
  const Entry before = entry;
  entry.revision = kv.mod_revision;
  const auto read = [&](auto result, auto& into) {
    into.reset();
    if (result) {
      into = std::move(*result);
    } else {
      unreadable_[kv.key] = result.error().message;
    }
  };
  if (name->kind == EntryName::Kind::instance) {
    read(decode_instance(*name, kv), entry.announced);
    if (CONCLAVE_PLANTED(forget_override)) entry.decided.reset();
  } else {
    read(decode_override(kv), entry.decided);
  }
  follow(now, service, entry, before);
}

void DirectoryState::erase(Instant now, const std::string& key) {
  keys_.erase(key);
  unreadable_.erase(key);
  const std::optional<EntryName> name = parse_key(key);
  if (!name) return;
  Service& service = services_[name->service];
  Entry& entry = service.entries[name->id];
  const Entry before = entry;
  if (name->kind == EntryName::Kind::instance) {
    entry.announced.reset();
  } else {
    entry.decided.reset();
  }
  follow(now, service, entry, before);
  if (!entry.announced && !entry.decided && !entry.missing) service.entries.erase(name->id);
  if (service.entries.empty()) services_.erase(name->service);
}

// Updates what depends on an instance after its keys have changed.
void DirectoryState::follow(Instant now, Service& service, Entry& entry, const Entry& before) {
  service.shown.reset();
  entry.shown.reset();
  const bool got = before.gets_requests();
  const bool gets = entry.gets_requests();
  if (got && !entry.announced) {
    entry.missing =
        Missing{*before.announced, before.revision, now, service.available + service.missing};
    ++service.missing;
  } else if (got && !gets && service.missing > 0) {
    for (auto& [id, other] : service.entries) {
      // Never below the number of missing ones: an instance may leave, come back and leave again.
      if (other.missing && other.missing->of > service.missing) --other.missing->of;
    }
  }
  service.available += static_cast<int>(gets) - static_cast<int>(got);
  if (!entry.announced || service.missing == 0) return;
  for (auto next = service.entries.begin(); next != service.entries.end();) {
    const auto one = next++;
    Entry& other = one->second;
    if (!other.missing) continue;
    if (&other != &entry && other.missing->instance.address != entry.announced->address) continue;
    other.missing.reset();
    --service.missing;
    if (!other.announced && !other.decided) service.entries.erase(one);
  }
}

void DirectoryState::expire(Instant now) {
  if (CONCLAVE_PLANTED(keep_for_ever)) return;
  for (auto next = services_.begin(); next != services_.end();) {
    const auto service = next++;
    if (service->second.missing > 0) expire(now, service->second);
    if (service->second.entries.empty()) services_.erase(service);
  }
}

void DirectoryState::expire(Instant now, Service& service) {
  for (auto next = service.entries.begin(); next != service.entries.end();) {
    const auto one = next++;
    Entry& entry = one->second;
    if (!entry.missing || now < entry.missing->since + rule_.keep_for) continue;
    entry.missing.reset();
    --service.missing;
    service.shown.reset();
    changed_ = true;
    if (!entry.announced && !entry.decided) service.entries.erase(one);
  }
}

Instant DirectoryState::next_expiry() const {
  Instant next = Instant::max();
  if (CONCLAVE_PLANTED(keep_for_ever)) return next;
  for (const auto& [name, service] : services_) {
    if (service.missing == 0) continue;
    for (const auto& [id, entry] : service.entries) {
      if (entry.missing) next = std::min(next, entry.missing->since + rule_.keep_for);
    }
  }
  return next;
}

bool DirectoryState::keeps_missing(const Service& service) const {
  if (service.missing < std::max<std::int64_t>(rule_.min, 1) ||
      CONCLAVE_PLANTED(believe_emptiness)) {
    return false;
  }
  std::int64_t of = 0;
  for (const auto& [id, entry] : service.entries) {
    if (entry.missing) of = std::max(of, entry.missing->of);
  }
  return service.available * 100 <= (100 - rule_.percent) * of;
}

void DirectoryState::keep(const std::string& key) {
  const std::optional<EntryName> name = parse_key(key);
  if (!name || CONCLAVE_PLANTED(believe_emptiness)) return;
  const auto service = services_.find(name->service);
  if (service == services_.end()) return;
  const auto entry = service->second.entries.find(name->id);
  if (entry == service->second.entries.end() || !entry->second.missing) return;
  entry->second.missing->kept = true;
}

std::shared_ptr<const ServiceView> DirectoryState::show(Service& service) const {
  const bool keeps = keeps_missing(service);
  std::vector<InstancePointer> instances;
  for (auto& [id, entry] : service.entries) {
    if (entry.missing && keeps) entry.missing->kept = true;
    const bool missing = !entry.announced && entry.missing && entry.missing->kept;
    if (!entry.announced && !missing) continue;
    if (!entry.shown || entry.shown->missing != missing) {
      entry.shown = std::make_shared<const KnownInstance>(
          known(missing ? entry.missing->instance : *entry.announced, entry.decided,
                missing ? entry.missing->revision : entry.revision, missing));
    }
    instances.push_back(entry.shown);
  }
  return std::make_shared<const ServiceView>(std::move(instances));
}

std::shared_ptr<const DirectoryView> DirectoryState::view() {
  DirectoryView::Services shown;
  for (auto& [name, service] : services_) {
    if (!service.shown) service.shown = show(service);
    if (!service.shown->instances().empty()) shown.emplace(name, service.shown);
  }
  std::vector<std::string> unreadable;
  for (const auto& [key, why] : unreadable_) unreadable.push_back(why);
  changed_ = false;
  return std::make_shared<const DirectoryView>(revision_, std::move(shown), std::move(unreadable));
}

}  // namespace conclave::registry
