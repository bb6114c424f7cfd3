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
// An instance is missing if it got requests until its key vanished: neither it nor an operator had
// said before that it would leave. It counts as missing for KeepRule::keep_for, or until an
// instance with its id or its address is announced. The missing ones of a service are kept in the
// views if at least KeepRule::min are missing, and KeepRule::percent of those that got requests
// before the first of them vanished. From then on each is kept for as long as it is missing, even
// if others come back. One that the views have left out for over 10 s counts, but stays out. With
// KeepRule::needs_empty_list, they are kept only while no other instance gets requests.
//
// A rollout can leave a service with fewer than KeepRule::min instances. So if the last instances
// of a service that was that large vanish, the missing ones are kept too, but only until another
// instance gets requests. A service that has one primary at a time is never that large.
//
// A key may expire after a successor with another id has come to its address. The old id is then
// missing too, because both may be living workers that share a port. But nothing is missing at the
// address of an instance that an override takes out, or requests would go on throughout a drain.
//
// Addresses are used again, and requests must not reach another service. So an instance is not
// missing either if one of another service has come to its address since its last write. But one
// process may serve two services. Such a neighbour takes nothing away if it has been there for a
// minute, or if it only returns after it was missing itself.
//
// A backup may bring back an instance that has left since. If the directory has seen it leave, it
// ignores the key for KeepRule::keep_for, in which the key's lease ends. If it cannot tell, it
// shows the instance, but does not keep it as missing if it vanishes within ten minutes.
class DirectoryState {
 public:
  // The views have only the instances that `selector` matches.
  explicit DirectoryState(KeepRule rule, InstanceSelector selector = {})
      : rule_(rule), selector_(std::move(selector)) {}

  // All keys at `revision`, which replace those that were known. During keep_missing_until(), an
  // instance also goes missing if its key is back at an older value by which it gets no requests,
  // as in a backup that was made while it was starting.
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
  // Whether the store that has had this state can have these keys at `revision`.
  bool may_precede(std::int64_t revision, const std::vector<KeyValue>& kvs) const;

  // Whether the last view() is out of date.
  bool changed() const { return changed_; }
  std::shared_ptr<const DirectoryView> view();
  // What the last view() has cost: the changed services, and the instances of the largest one.
  std::size_t view_cost() const { return view_cost_; }

 private:
  struct Entry {
    std::optional<Instance> announced{};
    std::optional<InstanceOverride> decided{};
    std::int64_t revision = 0;
    std::int64_t written = 0;  // the revision of the instance's own key
    Incarnation incarnation{};
    // Until then, perhaps only a backup says that it gets requests.
    Instant doubted_until = Instant::min();

    bool gets_requests() const { return announced && registry::gets_requests(*announced, decided); }
    // Whether an override keeps requests from the announced instance, however healthy it is.
    bool is_taken_out() const;
    bool is_overridden_out() const;  // the same, even if no instance is announced
  };
  // All by instance id. The work for a change depends on what changed, so nothing iterates over
  // `entries`.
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

  // An instance of `service` has come to an address.
  struct Arrival {
    std::string service;
    std::int64_t revision = 0;
    Instant at;
  };
  // How many instances have an address, and which came to it last.
  struct Address {
    std::int64_t instances = 0;
    Arrival last;
    Arrival last_of_other_service;  // other than that of `last`
  };
  // What load() knows about a value.
  struct Origin {
    bool is_rolled_back = false;  // the key had a newer value before
    bool is_of_past = false;      // the directory has seen a later revision without this value
  };

  void put(Instant now, const KeyValue& kv, Origin origin);
  void erase(Instant now, const std::string& key);
  // Lets `change` edit the entry, and updates what depends on it.
  template <class Change>
  void update(Instant now, const EntryName& name, Origin origin, Change change);
  bool may_be_alive(Instant now, const Entry& vanished) const;
  // Called for each write of an instance's key, and of an override that takes the instance out.
  void take_address(Instant now, const Entry& entry, bool is_new);
  void leave_address(const Instance& instance);
  // Their services and ids.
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
