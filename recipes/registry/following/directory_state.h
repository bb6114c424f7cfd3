#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/registry/directory_view.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/following/departures.h"
#include "conclave/registry/following/missing_instances.h"
#include "conclave/registry/following/service_trie.h"
#include "conclave/store/types.h"

namespace conclave::registry {

// The conditions under which a directory goes on showing instances that have vanished from the
// store.
struct KeepRule {
  std::int64_t percent = 50;
  std::int64_t min = 1;
  Duration keep_for{};
  bool needs_empty_list = false;  // `percent` and `min` apply only while no instance gets requests
};

// Holds the keys of a directory's range at one revision, and builds the views from them.
//
// An instance is "missing" if its key vanished while it was getting requests, without a drain. It
// stays missing for KeepRule::keep_for, or until an instance with its id or address registers. The
// views keep listing a service's missing instances if there are at least KeepRule::min of them, and
// they make up KeepRule::percent of the instances that got requests before the first loss. A kept
// instance then stays listed while it is missing, even if others return. An instance that the views
// have omitted for over 10 s counts toward these thresholds, but is not listed again. With
// KeepRule::needs_empty_list, missing instances are kept only while no other gets requests.
//
// A rollout can shrink a service below KeepRule::min instances. So if a service once had that many,
// and its last instances vanish, they are kept too, until another instance gets requests. This does
// not apply to a service that runs one primary at a time, which never had that many.
//
// A key may expire after an instance with another id has registered at the same address. The old id
// still counts as missing, because both may be live workers that share a port. But if an override
// disables an instance at that address, the old id is dropped, or requests would outlast the drain.
//
// Addresses get reused, and requests must not reach the wrong service. So an instance does not
// count as missing if another service has registered at its address since the instance's last
// write. But one process may serve two services, so this rule ignores an instance of the other
// service that has been there for a minute, or that is merely returning after being missing.
//
// A restore may bring back the key of an instance that has left. If the directory saw the instance
// leave, it ignores the key for KeepRule::keep_for, during which the lease expires. If it cannot
// tell, it lists the instance, but not as missing if the key vanishes within ten minutes.
class DirectoryState {
 public:
  // The views have only the instances that `selector` matches.
  explicit DirectoryState(KeepRule rule, InstanceSelector selector = {})
      : rule_(rule), selector_(std::move(selector)) {}

  // Replaces all known keys with `kvs`, read at `revision`. During keep_missing_until(), an
  // instance also counts as missing if its key has reverted to an older value that gets no
  // requests, as after restoring a backup that was made while the instance was starting.
  void load(Instant now, std::int64_t revision, const std::vector<KeyValue>& kvs);
  void apply(Instant now, std::int64_t revision, const std::vector<Event>& events);
  // Keeps every instance that goes missing before `end`. Live instances may lose their leases after
  // a store outage, and their keys in a restore.
  void keep_missing_until(Instant end) { keeps_missing_until_ = end; }
  // Drops each missing instance whose address an instance of another service has taken since. A
  // directory of one service does not watch the others, so it reads the whole registry at
  // `revision`, and passes the keys as `kvs`.
  void yield_to(std::int64_t revision, const std::vector<KeyValue>& kvs);
  // Whether the views show a missing instance of this service.
  bool shows_missing(const std::string& name) const {
    const auto found = services_.find(name);
    return found != services_.end() && found->second.missing.keeps_any();
  }
  // Drops instances that have been missing for KeepRule::keep_for, and ends the ignoring of keys.
  void expire(Instant now);
  Instant next_expiry() const;  // Instant::max(): there is nothing to expire

  std::int64_t revision() const { return revision_; }
  std::vector<KeyValue> sorted_keys() const;
  // Returns false if `kvs` at `revision` cannot follow from the current state, as after a restore.
  bool may_precede(std::int64_t revision, const std::vector<KeyValue>& kvs) const;

  // Whether the last view() is out of date.
  bool changed() const { return changed_; }
  std::shared_ptr<const DirectoryView> view();
  // The cost of the last view(): the number of changed services plus the size of the largest.
  std::size_t view_cost() const { return view_cost_; }

 private:
  struct Entry {
    std::optional<Instance> announced{};
    std::optional<InstanceOverride> decided{};
    std::int64_t revision = 0;
    std::int64_t written = 0;  // the revision of the instance's own key
    Incarnation incarnation{};
    // Until this time, the instance may be dead, because its key may come from a restored backup.
    Instant doubted_until = Instant::min();

    bool gets_requests() const { return announced && registry::gets_requests(*announced, decided); }
    // Returns true if the instance is registered, but an override blocks its requests.
    bool is_taken_out() const;
    bool is_overridden_out() const;  // the same, even if no instance is announced
  };
  // The instances of one service, by id. No update iterates over `entries`, so that the work
  // depends only on the size of the change.
  struct Service {
    std::unordered_map<std::string, Entry> entries;
    MissingInstances missing;
    std::int64_t available = 0;  // how many announced instances get requests
    std::int64_t most_available = 0;
    std::multiset<std::string> taken_out;  // the address of each entry that is_taken_out()
    std::shared_ptr<const ServiceView> shown = std::make_shared<const ServiceView>();
    std::set<std::string> stale;  // the instances for which `shown` is out of date

    bool empty() const { return entries.empty() && missing.count() == 0; }
    InstancePointer known(const std::string& id) const;  // nullptr: the views do not show it
  };

  // Records that an instance of `service` has registered at an address.
  struct Arrival {
    std::string service;
    std::int64_t revision = 0;
    Instant at;
  };
  // The number of instances at one address, and the latest registrations there.
  struct Address {
    std::int64_t instances = 0;
    Arrival last;
    Arrival last_of_other_service;  // other than that of `last`
  };
  // What load() knows about the age of a key's value.
  struct Origin {
    bool is_rolled_back = false;  // the key had a newer value before
    bool is_of_past = false;      // the directory has seen a later revision without this value
  };

  void put(Instant now, const KeyValue& kv, Origin origin);
  void erase(Instant now, const std::string& key);
  // Calls `change` to edit the entry, and then updates the counts and indexes.
  template <class Change>
  void update(Instant now, const EntryName& name, Origin origin, Change change);
  bool may_be_alive(Instant now, const Entry& vanished) const;
  // Called for each write of an instance's key, and of an override that takes the instance out.
  void take_address(Instant now, const Entry& entry, bool is_new);
  void leave_address(const Instance& instance);
  // Returns the service and id of each missing instance at `address`.
  std::vector<std::pair<std::string, std::string>> missing_at(const std::string& address) const;
  void drop_missing(const std::string& name, const std::string& id);
  void forget_missing(Service& service, const std::string& id);
  bool keeps_missing(const Service& service) const;
  bool was_large(const Service& service) const;
  void refresh(Service& service) const;

  KeepRule rule_;
  InstanceSelector selector_;
  Instant keeps_missing_until_ = Instant::min();
  Instant begun_at_ = Instant::max();  // the first expire(); a copy is loaded without a time
  Instant now_ = Instant::min();       // of the last change or expire(), for the next view
  std::int64_t revision_ = 0;
  std::unordered_map<std::string, KeyValue> keys_;
  std::map<std::string, std::string> unreadable_;  // the parse error of each key
  std::map<std::string, Service> services_;
  std::set<std::tuple<Instant, std::string, std::string>> missing_since_;   // with service and id
  std::set<std::tuple<std::string, std::string, std::string>> missing_at_;  // address, service, id
  std::unordered_map<std::string, Address> addresses_;
  Departures departures_;
  std::deque<std::pair<Instant, KeyValue>> ignored_;  // each until that time
  std::int64_t highest_revision_ = 0;                 // of any store that it has followed
  ServiceTrie shown_;                                 // the services of the last view
  std::set<std::string> stale_services_;              // those for which `shown_` is out of date
  DirectoryView::Texts shown_unreadable_;             // nullptr: out of date
  std::size_t view_cost_ = 0;
  bool changed_ = true;
};

}  // namespace conclave::registry
