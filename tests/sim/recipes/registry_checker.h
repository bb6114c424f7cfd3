#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/registry/directory_view.h"
#include "conclave/store/types.h"

#include "tests/sim/recipes/simulation.h"

namespace conclave::sim {

// The last view of a directory.
struct Shown {
  std::string service;  // that it follows; empty: all
  std::shared_ptr<const DirectoryView> view;
  Instant at{};
  std::size_t cluster = 0;  // 0: the first; each restored one has the next number
  // The addresses that it has shown as draining, each with the cluster and the revision.
  std::map<std::string, std::pair<std::size_t, std::int64_t>> drained;
  // The addresses that came into its views at a revision that a former cluster had passed.
  std::set<std::string> maybe_revived;
};

// Checks the store's history, and what directories show, against the promises.
//
// - Nobody overwrites or deletes what a process that began later has announced.
// - A process that withdraws an instance that gets requests announces first that it leaves. That
//   does not hold for a key that a restore brings back after the withdrawal.
// - Each view is the store's registry at the view's revision, but for instances that are missing
//   and marked so. No view is of an earlier revision or cluster than the one before.
// - A service does not become empty unless its instances said that they left.
// - An instance gets requests for as long as nobody writes or deletes its keys, whatever becomes of
//   the store.
// - An instance is not missing at an address that another service has got since, or at which an
//   instance of its own service is drained, or was announced after it vanished.
// - A backup does not make an instance missing that a directory has seen drain.
//
// The promises to keep an instance hold neither for such an address, nor for an instance that a
// directory may know only from a backup.
class RegistryChecker {
 public:
  explicit RegistryChecker(Simulation& simulation);

  // Takes what one revision has changed; revisions come in order, from the first on.
  void changed(const std::vector<Event>& events);
  void restored();
  // The registration with this nonce is being withdrawn. `has_left` tells whether that is over.
  void leaving(std::uint64_t nonce, std::function<bool()> has_left) {
    leaving_.emplace(nonce, std::move(has_left));
  }
  // The operator deletes the key.
  void erase(const std::string& key);
  void shows(Shown& shown, std::shared_ptr<const DirectoryView> view);
  // How long directories keep showing a missing instance.
  static constexpr Duration kKeepFor = std::chrono::seconds(5);
  // The start of the id of each instance that comes to an address which is in use.
  static constexpr const char* kNewcomer = "newcomer-";
  void fail(const std::string& what) { simulation_.fail(what); }
  // Called for each instance that the store deletes because its lease has ended.
  std::function<void(const KeyValue&)> on_expired;

  // One line for each decodable instance in the store, with the operator's overrides applied.
  std::set<std::string> in_store(const std::string& service) const;
  bool was_restored() const { return histories_.size() > 1; }
  std::int64_t keep_min = 1;  // of all directories
  // A full store takes no goodbye, and an instance that is to get no requests deletes its key.
  bool was_full = false;

 private:
  using Keys = std::map<std::string, KeyValue>;
  using History = std::map<std::int64_t, Keys>;  // by revision

  // With CONCLAVE_SIM_TRACE in the environment, prints what happens.
  void trace(const std::string& what) const;
  void trace_view(const Shown& shown, const DirectoryView& view) const;
  void check_put(const Event& event, const KeyValue* before);
  void check_erase(const KeyValue& before);
  // Whether a view may follow on `shown` in the history of this cluster.
  bool fits(const Shown& shown, const DirectoryView& view, std::size_t cluster) const;
  void check_not_emptied(const Shown& before, const DirectoryView& view);
  void check_not_dropped(const Shown& before, const DirectoryView& view);
  void check_addresses(const DirectoryView& view);
  void check_not_revived(Shown& shown, const DirectoryView& view, std::size_t cluster);
  bool is_to_be_kept(const Shown& shown, const KnownInstance& known) const;
  bool was_restored_as_draining(const Instance& instance, std::size_t after) const;
  bool said_goodbye(const Instance& instance, std::int64_t after) const;

  ModelServer& server_;
  Simulation& simulation_;
  Keys keys_;
  std::vector<History> histories_;  // of each cluster
  // By the prefix of an instance's keys: the cluster and the revision of their last change.
  std::map<std::string, std::pair<std::size_t, std::int64_t>> changed_at_;
  // What the store has had at each address.
  struct Address {
    std::set<std::string> instances;  // their keys
    std::int64_t lowest_revision = INT64_MAX;
    std::pair<std::size_t, std::int64_t> last_up;  // the cluster and the revision
  };
  std::map<std::string, Address> addresses_;
  std::int64_t former_revision_ = 0;                  // the highest of the former clusters
  std::set<std::pair<std::uint64_t, LeaseId>> left_;  // the process and lease of each deleted key
  std::map<std::uint64_t, std::function<bool()>> leaving_;
  bool operator_acts_ = false;
};

}  // namespace conclave::sim
