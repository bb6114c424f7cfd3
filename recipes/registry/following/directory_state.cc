#include "conclave/registry/following/directory_state.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "conclave/base/costly_check.h"

namespace conclave::registry {
namespace {

// If two instances have shared an address for this long, we assume that both are alive. A dead
// instance's key would have expired by then, because the usual TTL is much shorter.
constexpr Duration kSharingTime = std::chrono::minutes(1);
// A key with an unexpectedly low revision may come from a restored backup, so its instance may be
// dead. If the key still exists after this time, we trust that a live process renews its lease.
constexpr Duration kDoubtTime = std::chrono::minutes(10);

}  // namespace

bool DirectoryState::Entry::is_taken_out() const {
  return announced && is_overridden_out();
}

bool DirectoryState::Entry::is_overridden_out() const {
  return !registry::gets_requests(Instance{}, decided);
}

InstancePointer DirectoryState::Service::known(const std::string& id) const {
  static const Entry none;
  const auto found = entries.find(id);
  const Entry& entry = found == entries.end() ? none : found->second;
  if (missing.is_kept(id) && missing.find(id)->dropped_at == Instant::max()) {
    const MissingInstances::Missing& gone = *missing.find(id);
    return std::make_shared<const KnownInstance>(KnownInstance{
        overridden(gone.instance, entry.decided), entry.decided, gone.revision, /*missing=*/true});
  }
  if (!entry.announced) return nullptr;
  return std::make_shared<const KnownInstance>(
      KnownInstance{overridden(*entry.announced, entry.decided), entry.decided, entry.revision,
                    /*missing=*/false, entry.incarnation});
}

void DirectoryState::load(Instant now, std::int64_t revision, const std::vector<KeyValue>& kvs) {
  std::set<std::string_view> present;
  for (const KeyValue& kv : kvs) present.insert(kv.key);
  std::vector<std::string> gone;
  for (const auto& [key, kv] : keys_) {
    if (!present.contains(key)) gone.push_back(key);
  }
  // Erase ".../instance" before ".../override", because erasing an instance reads its override.
  std::ranges::sort(gone);
  for (const std::string& key : gone) erase(now, key);
  for (const KeyValue& kv : kvs) {
    const auto old = keys_.find(kv.key);
    if (old != keys_.end() && old->second == kv) continue;
    const bool is_of_past = highest_revision_ > 0 && kv.mod_revision <= highest_revision_;
    if (is_of_past && departures_.contains(kv)) {
      if (old != keys_.end()) erase(now, kv.key);
      keys_[kv.key] = kv;
      ignored_.emplace_back(now + rule_.keep_for, kv);
      continue;
    }
    const bool is_rolled_back = old != keys_.end() && now < keeps_missing_until_ &&
                                kv.mod_revision < old->second.mod_revision;
    put(now, kv, {is_rolled_back, is_of_past});
  }
  revision_ = revision;
  highest_revision_ = std::max(highest_revision_, revision);
  changed_ = true;
}

void DirectoryState::apply(Instant now, std::int64_t revision, const std::vector<Event>& events) {
  for (const Event& event : events) {
    if (event.type == Event::Type::put) {
      put(now, event.kv, {});
      continue;
    }
    if (const auto old = keys_.find(event.kv.key); old != keys_.end()) departures_.add(old->second);
    erase(now, event.kv.key);
  }
  revision_ = revision;
  highest_revision_ = std::max(highest_revision_, revision);
  changed_ = true;
}

void DirectoryState::yield_to(std::int64_t revision, const std::vector<KeyValue>& kvs) {
  for (const KeyValue& kv : kvs) {
    const std::optional<EntryName> name = parse_key(kv.key);
    if (!name || name->kind != EntryName::Kind::instance) continue;
    const Result<Instance> other = decode_instance(*name, kv);
    if (!other) continue;
    for (const auto& [service, id] : missing_at(other->address)) {
      const std::int64_t written = services_.at(service).missing.find(id)->written;
      // If the store's revision is below `written`, the store has been wiped or restored since.
      const bool is_newer = kv.mod_revision > written || revision < written;
      if (service != name->service && is_newer) drop_missing(service, id);
    }
  }
}

bool DirectoryState::may_precede(std::int64_t revision, const std::vector<KeyValue>& kvs) const {
  return revision >= revision_ && std::ranges::all_of(kvs, [this](const KeyValue& kv) {
           const auto known = keys_.find(kv.key);
           return kv.mod_revision > revision_ || (known != keys_.end() && known->second == kv);
         });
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
  missing_at_.erase({one->instance.address, one->instance.service, id});
  service.stale.insert(id);
  service.missing.remove(id);
}

void DirectoryState::drop_missing(const std::string& name, const std::string& id) {
  Service& service = services_.at(name);
  forget_missing(service, id);
  stale_services_.insert(name);
  if (service.empty()) services_.erase(name);
  changed_ = true;
}

std::vector<std::pair<std::string, std::string>> DirectoryState::missing_at(
    const std::string& address) const {
  std::vector<std::pair<std::string, std::string>> found;
  for (auto at = missing_at_.lower_bound({address, "", ""});
       at != missing_at_.end() && std::get<0>(*at) == address; ++at) {
    found.emplace_back(std::get<1>(*at), std::get<2>(*at));
  }
  return found;
}

bool DirectoryState::may_be_alive(Instant now, const Entry& vanished) const {
  if (now < vanished.doubted_until) return false;
  const Instance& instance = vanished.announced.value();
  if (services_.at(instance.service).taken_out.contains(instance.address)) return false;
  const Address& address = addresses_.at(instance.address);
  const Arrival& other =
      address.last.service == instance.service ? address.last_of_other_service : address.last;
  if (other.revision <= vanished.written) return true;
  return now - kSharingTime >= (other.at == Instant::min() ? begun_at_ : other.at);
}

void DirectoryState::take_address(Instant now, const Entry& entry, bool is_new) {
  const Instance& instance = entry.announced.value();
  for (const auto& [service, id] : missing_at(instance.address)) {
    if (service == instance.service || is_new) drop_missing(service, id);
  }
  if (!is_new) return;
  Address& address = addresses_.at(instance.address);
  // load() handles keys in alphabetical order, so `arrival` may be older than `address.last`.
  Arrival arrival{instance.service, entry.written, now};
  if (arrival.revision >= address.last.revision) std::swap(arrival, address.last);
  if (arrival.service != address.last.service &&
      arrival.revision >= address.last_of_other_service.revision) {
    address.last_of_other_service = std::move(arrival);
  }
}

void DirectoryState::leave_address(const Instance& instance) {
  if (--addresses_.at(instance.address).instances == 0) addresses_.erase(instance.address);
}

template <class Change>
void DirectoryState::update(Instant now, const EntryName& name, Origin origin, Change change) {
  now_ = now;
  Service& service = services_[name.service];
  Entry& entry = service.entries[name.id];
  const Entry before = entry;
  change(entry);
  service.stale.insert(name.id);
  stale_services_.insert(name.service);

  const bool is_instance = name.kind == EntryName::Kind::instance;
  const bool got = before.gets_requests();
  const bool gets = entry.gets_requests();
  // A restore may bring back an old status such as "starting" for an instance that is now up. We do
  // trust "draining", because it lasts only seconds and so is unlikely to come from a backup.
  const bool is_outdated = is_instance && origin.is_rolled_back && !gets && entry.announced &&
                           entry.announced->status != InstanceStatus::draining;
  const bool stays =
      before.announced && entry.announced && before.announced->address == entry.announced->address;
  if (entry.announced && !stays) ++addresses_[entry.announced->address].instances;
  if (before.is_taken_out())
    service.taken_out.erase(service.taken_out.find(before.announced.value().address));
  if (entry.is_taken_out()) service.taken_out.insert(entry.announced.value().address);
  if (got && before.announced && (!entry.announced || is_outdated) && may_be_alive(now, before)) {
    forget_missing(service, name.id);
    service.missing.add({*before.announced, before.revision, now, before.written},
                        service.available);
    missing_at_.emplace(before.announced->address, name.service, name.id);
    missing_since_.emplace(now, name.service, name.id);
    if (now < keeps_missing_until_) service.missing.keep(name.id);
    if (service.available == 1 && was_large(service)) {
      service.stale.merge(service.missing.set_last_resort(true));
    }
  } else if (got && !gets) {
    service.missing.one_has_left();
  }
  if (before.announced && !stays) leave_address(*before.announced);
  service.available += static_cast<int>(gets) - static_cast<int>(got);
  service.most_available = std::max(service.most_available, service.available);
  if (service.available > 0) service.stale.merge(service.missing.set_last_resort(false));

  if (entry.announced) {
    if (!is_instance && entry.is_taken_out()) take_address(now, entry, /*is_new=*/false);
    if (!is_instance || is_outdated) return;
    const bool returns = missing_at_.contains({entry.announced->address, name.service, name.id});
    const bool was_up =
        stays && now >= before.doubted_until && gets_requests(*before.announced, {});
    const bool may_be_revived = origin.is_of_past && !returns && !was_up;
    entry.doubted_until = may_be_revived ? now + kDoubtTime : Instant::min();
    forget_missing(service, name.id);
    take_address(now, entry, !stays && !returns && !may_be_revived);
  } else if (!entry.decided) {
    service.entries.erase(name.id);
    if (service.empty()) services_.erase(name.service);
  }
}

void DirectoryState::put(Instant now, const KeyValue& kv, Origin origin) {
  keys_[kv.key] = kv;
  if (unreadable_.erase(kv.key) > 0) shown_unreadable_.reset();
  const std::optional<EntryName> name = parse_key(kv.key);
  if (!name) {
    if (parse_presence_key(kv.key)) return;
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
  update(now, *name, origin, [&](Entry& entry) {
    entry.revision = kv.mod_revision;
    if (name->kind == EntryName::Kind::instance) {
      entry.written = kv.mod_revision;
      entry.incarnation = {kv.create_revision, kv.lease};
      read(decode_instance(*name, kv), entry.announced);
    } else {
      read(decode_override(kv), entry.decided);
      if (entry.announced) entry.revision = std::max(entry.revision, entry.written);
    }
  });
}

void DirectoryState::erase(Instant now, const std::string& key) {
  keys_.erase(key);
  if (unreadable_.erase(key) > 0) shown_unreadable_.reset();
  const std::optional<EntryName> name = parse_key(key);
  if (!name) return;
  update(now, *name, {}, [&](Entry& entry) {
    if (name->kind == EntryName::Kind::instance) {
      entry.announced.reset();
    } else {
      entry.decided.reset();
    }
  });
}

void DirectoryState::expire(Instant now) {
  now_ = now;
  begun_at_ = std::min(begun_at_, now);
  while (next_expiry() != Instant::max() && now >= next_expiry()) {
    if (ignored_.empty() || now < ignored_.front().first) {
      const auto [since, name, id] = *missing_since_.begin();
      drop_missing(name, id);
      continue;
    }
    const KeyValue kv = std::move(ignored_.front().second);
    ignored_.pop_front();
    const auto present = keys_.find(kv.key);
    if (present == keys_.end() || present->second != kv) continue;
    put(now, kv, {.is_of_past = true});
    changed_ = true;
  }
}

Instant DirectoryState::next_expiry() const {
  const Instant ignored_until = ignored_.empty() ? Instant::max() : ignored_.front().first;
  if (missing_since_.empty()) return ignored_until;
  return std::min(ignored_until, std::get<Instant>(*missing_since_.begin()) + rule_.keep_for);
}

bool DirectoryState::keeps_missing(const Service& service) const {
  if (service.missing.count() < std::max<std::int64_t>(rule_.min, 1)) return false;
  return service.available * 100 <= (100 - rule_.percent) * service.missing.expected();
}

bool DirectoryState::was_large(const Service& service) const {
  // Require two missing instances. With only one, the service may have been scaled down to one.
  if (service.most_available >= rule_.min && service.missing.count() > 1) return true;
  // Also count instances that an override has disabled, but only if several were once up together.
  // In a service that runs one instance at a time, disabled instances may just be former primaries.
  const auto absent = std::ranges::count_if(
      service.entries, [](const auto& one) { return one.second.is_overridden_out(); });
  return service.most_available > 1 && service.missing.count() + absent >= rule_.min;
}

// Updates the service's view by merging in the changed instances. Both lists are sorted by id.
void DirectoryState::refresh(Service& service) const {
  const auto count = [&service](auto is_counted) {
    return std::ranges::count_if(service.entries, is_counted,
                                 [](const auto& one) -> const Entry& { return one.second; });
  };
  CONCLAVE_COSTLY_CHECK(service.available == count(&Entry::gets_requests) &&
                            std::ssize(service.taken_out) == count(&Entry::is_taken_out),
                        "the counts of a service agree with its entries");
  CONCLAVE_CHECK(missing_since_.size() == missing_at_.size(),
                 "each missing instance is in both indexes");
  if (rule_.needs_empty_list) {
    if (service.available == 0 && keeps_missing(service)) {
      service.stale.merge(service.missing.set_last_resort(true));
    }
  } else if (keeps_missing(service)) {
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
    service.missing.note_view(id, now_);
    InstancePointer known = service.known(id);
    if (known && selector_.matches(known->instance)) instances.push_back(std::move(known));
  }
  instances.insert(instances.end(), next, old.end());
  service.stale.clear();
  CONCLAVE_COSTLY_CHECK(
      std::ranges::adjacent_find(instances, std::greater_equal<>(), id_of) == instances.end(),
      "a view is sorted by id, and has each id once");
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
