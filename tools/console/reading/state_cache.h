#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/console/reading/key_cache.h"
#include "conclave/console/reading/store_state.h"

namespace conclave::registry {
class DirectoryState;
}

namespace conclave::console {

// Decodes the store's state from a KeyCache, using the recipes' own functions. After a watch event,
// only the affected items are decoded again. It sends no requests, but the recipes read the wall
// clock to decide what is overdue. The class is not thread-safe.
class StateCache {
 public:
  // After an election or a service disappears, it is still shown as vacant for this long.
  static constexpr std::int64_t kVacancyMs = 3'600'000;

  // The `expected` items are shown as vacant for as long as they are missing from the store.
  explicit StateCache(Names expected = {});
  ~StateCache();

  // Replaces the cached keys and clears the error. Earlier election terms and vacancies are kept.
  void load(KeyCache keys);
  // Discards everything that is cached. Call this when the user has lost permission to see it.
  void forget();
  void apply(const std::vector<Event>& events, std::int64_t now_ms);
  void set_error(const Error& error, std::int64_t now_ms);
  void set_cluster(ClusterState cluster);
  void set_vanished(Names names);
  void set_polled(PolledItems items);
  void set_bridges(registry::BridgeReport bridges);
  // Returns the leases of detached locks whose expiry is unknown, or is not later than `after_ms`.
  std::vector<LeaseId> detached_leases(std::int64_t after_ms) const;
  void set_expiries(const std::map<LeaseId, std::int64_t>& expires_ms);
  // Brings state() and findings() up to date with the current time and all changes to the cache.
  // Returns true if anything may have changed since the last refresh().
  bool refresh(std::int64_t now_ms);

  const StoreState& state() const { return state_; }
  const std::vector<Finding>& findings() const { return findings_; }
  std::int64_t problems() const;
  // Explains why a recipe's section may be missing items, or returns "" if it is complete.
  std::string why_incomplete(Section section) const;
  const KeyCache& keys() const { return keys_; }
  // Returns a counter that increases whenever the section may have changed.
  std::uint64_t generation(Section section) const {
    return generations_.at(static_cast<std::size_t>(section));
  }

 private:
  void touch(Section section);
  void decode_at(Section section, const std::string& name, std::int64_t time_ms);
  void decode(Section section, const std::string& name, std::int64_t now_ms);
  void touch_all();
  void decode_silences(std::int64_t now_ms);
  void decode_queue(const std::string& name, std::int64_t now_ms);
  void decode_election(const std::string& name, std::int64_t now_ms);
  void note_departure(const KeyValue& last);
  void decode_service(const std::string& name, std::int64_t now_ms);
  void complete_rollout(summary::Summary& item);
  // Replaces an item with a finding which says that its keys under `prefix` are not visible.
  void hide(Section section, const std::string& name, const std::string& prefix);
  bool is_expected(Section section, const std::string& name) const;
  // Returns true if an item that has no keys left should still be shown.
  bool is_retained(Section section, const std::string& name, std::int64_t vacant_since_ms,
                   std::int64_t now_ms);

  Names expected_;
  KeyCache keys_;
  std::int64_t loaded_revision_ = 0;  // the store revision of the keys last passed to load()
  std::unique_ptr<registry::DirectoryState> directory_;
  StoreState state_;
  std::set<std::string> withdrawn_;  // services whose last instance was drained, not lost
  std::vector<Finding> findings_;
  // Maps each item that must be decoded again to the time when that is due. 0 means immediately.
  std::map<std::pair<Section, std::string>, std::int64_t> due_ms_;
  std::array<std::uint64_t, kSections> generations_{};
  bool is_touched_ = false;
  bool are_findings_old_ = false;
};

}  // namespace conclave::console
