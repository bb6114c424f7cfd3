#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/registry/directory_view.h"
#include "conclave/registry/entries.h"
#include "conclave/store/types.h"

namespace conclave::registry {

// The conditions under which a directory goes on showing instances that have vanished from the
// store.
struct KeepRule {
  std::int64_t percent = 50;
  std::int64_t min = 1;
  Duration keep_for{};
};

// Holds the keys of a directory's range at one revision, and builds the views from them.
//
// An instance is missing if it got requests until its key vanished: neither it nor an operator had
// said before that it would leave. It counts as missing for KeepRule::keep_for, or until an
// instance with its id or its address is announced. The missing ones of a service are kept in the
// views if at least KeepRule::min are missing, and KeepRule::percent of those that got requests
// before the first of them vanished. From then on each is kept for as long as it is missing, even
// if others come back.
class DirectoryState {
 public:
  explicit DirectoryState(KeepRule rule) : rule_(rule) {}

  // All keys at `revision`, which replace those that were known.
  void load(Instant now, std::int64_t revision, const std::vector<KeyValue>& kvs);
  void apply(Instant now, std::int64_t revision, const std::vector<Event>& events);
  // Keeps every instance that goes missing before `end`, because live instances may lose their
  // leases after a store outage. This does not apply to load(), which cannot see how they left.
  void doubt_until(Instant end) { doubts_until_ = end; }
  // Drops instances that have been missing for KeepRule::keep_for.
  void expire(Instant now);
  Instant next_expiry() const;  // Instant::max(): nothing is missing

  std::int64_t revision() const { return revision_; }
  const std::map<std::string, KeyValue>& keys() const { return keys_; }

  // Whether the last view() is out of date.
  bool changed() const { return changed_; }
  std::shared_ptr<const DirectoryView> view();

 private:
  struct Missing {
    Instance instance;
    std::int64_t revision = 0;
    Instant since;
    // The base for KeepRule::percent: how many instances were available or missing just before this
    // one vanished, minus those that have left since.
    std::int64_t of = 0;
    bool kept = false;  // whether the views show it
  };
  struct Entry {
    std::optional<Instance> announced{};
    std::optional<InstanceOverride> decided{};
    std::int64_t revision = 0;
    std::optional<Missing> missing{};
    mutable InstancePointer shown{};  // nullptr: out of date

    bool gets_requests() const;
  };
  struct Service {
    std::map<std::string, Entry> entries;  // by id
    std::int64_t available = 0;            // how many announced instances get requests
    std::int64_t missing = 0;
    std::shared_ptr<const ServiceView> shown;  // nullptr: out of date
  };

  void put(Instant now, const KeyValue& kv);
  void erase(Instant now, const std::string& key);
  void follow(Instant now, Service& service, Entry& entry, const Entry& before);
  void expire(Instant now, Service& service);
  bool keeps_missing(const Service& service) const;
  void keep(const std::string& key);
  std::shared_ptr<const ServiceView> show(Service& service) const;

  KeepRule rule_;
  Instant doubts_until_ = Instant::min();
  std::int64_t revision_ = 0;
  std::map<std::string, KeyValue> keys_;
  std::map<std::string, std::string> unreadable_;  // the parse error of each key
  std::map<std::string, Service> services_;
  bool changed_ = true;
};

}  // namespace conclave::registry
