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

// Decodes the store's state from a KeyCache, and keeps it in step with the events. Only the items
// that a change has touched are decoded again, by the recipes' own functions. It makes no request,
// but the recipes decide by the wall clock what is overdue. Not thread-safe.
class StateCache {
 public:
  // An election or a service that has vanished is shown as vacant for this long.
  static constexpr std::int64_t kVacancyMs = 3'600'000;

  // The `expected` items count as vacant for as long as the store lacks them.
  explicit StateCache(Names expected = {});
  ~StateCache();

  // Replaces the keys, and clears the error. Terms and vacancies are remembered.
  void load(KeyCache keys);
  // Drops all that is known, for a user who may not see it any more.
  void forget();
  void apply(const std::vector<Event>& events, std::int64_t now_ms);
  void set_error(const Error& error, std::int64_t now_ms);
  void set_cluster(ClusterState cluster);
  void set_vanished(Names names);
  void set_polled(PolledItems items);
  void set_bridges(registry::BridgeReport bridges);
  // The services that block a rollout, and how many lost instances would explain that.
  std::map<std::string, std::int64_t> shortages() const;
  void set_lost_instances(LostInstances lost);
  // The leases of detached locks whose expiry is not known to be later than `after_ms`.
  std::vector<LeaseId> detached_leases(std::int64_t after_ms) const;
  void set_expiries(const std::map<LeaseId, std::int64_t>& expires_ms);
  // Brings state() and findings() up to date with the calls above, and with the time. Returns
  // whether anything may have changed since the last call.
  bool refresh(std::int64_t now_ms);

  const StoreState& state() const { return state_; }
  const std::vector<Finding>& findings() const { return findings_; }
  std::int64_t problems() const;
  // Why a recipe's section may have more items than it shows. Empty: it has not.
  std::string why_incomplete(Section section) const;
  const KeyCache& keys() const { return keys_; }
  // Rises whenever the section may have changed.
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
  void complete_rollout(summary::Summary& item, std::int64_t now_ms);
  // Replaces an item whose keys below `prefix` are not visible by a finding that says so.
  void hide(Section section, const std::string& name, const std::string& prefix);
  bool is_expected(Section section, const std::string& name) const;
  // Whether an item that has no keys is still shown.
  bool is_retained(Section section, const std::string& name, std::int64_t vacant_since_ms,
                   std::int64_t now_ms);

  Names expected_;
  KeyCache keys_;
  std::int64_t loaded_revision_ = 0;  // later changes were seen as they happened
  std::unique_ptr<registry::DirectoryState> directory_;
  StoreState state_;
  LostInstances lost_instances_;
  std::set<std::string> withdrawn_;  // services whose latest instance to go had announced that
  std::vector<Finding> findings_;
  // The items that have to be decoded again, and when; 0: at once.
  std::map<std::pair<Section, std::string>, std::int64_t> due_ms_;
  std::array<std::uint64_t, kSections> generations_{};
  bool is_touched_ = false;
  bool are_findings_old_ = false;
};

}  // namespace conclave::console
