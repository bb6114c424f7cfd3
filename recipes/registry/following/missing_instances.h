#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/registry/instance.h"

namespace conclave::registry {

// The instances of one service whose keys vanished without a deregistration. All instances may
// vanish at once, so add() and remove() must not take linear time.
class MissingInstances {
 public:
  struct Missing {
    Instance instance;
    std::int64_t revision = 0;
    Instant since;
    std::int64_t written = 0;   // the mod revision of the instance's key
    std::int64_t expected = 0;  // set by add() to the number of available and missing instances,
                                // plus the number that have left normally so far
    Instant dropped_at = Instant::max();  // since when the views have left it out
  };

  // Records that an instance has vanished. It must not be recorded already. `available` is the
  // number of instances that were receiving requests just before, including this instance.
  void add(Missing missing, std::int64_t available);
  void remove(const std::string& id);
  // Call this when an instance leaves normally, for example by draining. It lowers expected().
  void one_has_left();

  // Keeps showing this missing instance to clients, although its key is gone.
  void keep(const std::string& id) { not_kept_.erase(id); }
  std::set<std::string> keep_all() { return std::exchange(not_kept_, {}); }
  // In last-resort mode, clients see every missing instance. This turns the mode on or off. Returns
  // the ids whose is_kept() changes.
  std::set<std::string> set_last_resort(bool is_set) {
    return std::exchange(is_last_resort_, is_set) != is_set ? not_kept_ : std::set<std::string>();
  }
  bool is_kept(const std::string& id) const {
    return by_id_.contains(id) && (is_last_resort_ || !not_kept_.contains(id));
  }
  // Call this for each view in which is_kept() may have changed. It sets or clears `dropped_at`.
  // An instance that the views have left out for too long stays out, even if is_kept() is true.
  void note_view(const std::string& id, Instant now);
  bool keeps_any() const { return by_id_.size() > (is_last_resort_ ? 0 : not_kept_.size()); }

  const Missing* find(const std::string& id) const;  // Returns nullptr if `id` is not missing.
  std::int64_t count() const { return std::ssize(by_id_); }
  // Returns how many instances the service should have: its size before the missing instances
  // vanished, minus the instances that have left normally since then.
  std::int64_t expected() const;

 private:
  std::map<std::string, Missing> by_id_;
  std::set<std::string> not_kept_;
  std::multiset<std::int64_t> expected_;  // the `expected` field of each entry in by_id_
  std::int64_t left_ = 0;
  bool is_last_resort_ = false;
};

}  // namespace conclave::registry
