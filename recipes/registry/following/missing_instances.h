#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/registry/instance.h"

namespace conclave::registry {

// The instances of one service whose keys vanished without a deregistration. A whole service may
// vanish and return at once, so no operation on one instance iterates over the others.
class MissingInstances {
 public:
  struct Missing {
    Instance instance;
    std::int64_t revision = 0;
    Instant since;
    std::int64_t written = 0;   // The last write of the instance's key, ignoring its override.
    std::int64_t expected = 0;  // add() sets this to the service's size then, plus `left_`.
  };

  // `available` is the number of instances that got requests just before, including this one. The
  // instance must not be missing already.
  void add(Missing missing, std::int64_t available);
  void remove(const std::string& id);
  // Records that another instance has left service without vanishing, which lowers expected().
  void one_has_left();

  // Makes the directory's views keep showing the instance, if it is missing.
  void keep(const std::string& id) { not_kept_.erase(id); }
  // Calls keep() for all missing instances, and returns the ids of those not kept before.
  std::set<std::string> keep_all() { return std::exchange(not_kept_, {}); }
  bool is_kept(const std::string& id) const {
    return by_id_.contains(id) && !not_kept_.contains(id);
  }
  bool keeps_any() const { return by_id_.size() > not_kept_.size(); }

  const Missing* find(const std::string& id) const;  // Returns nullptr if `id` is not missing.
  std::int64_t count() const { return std::ssize(by_id_); }
  // The size that the service should have: the most instances that were available or missing just
  // before one of the missing ones vanished, minus those counted by one_has_left() since.
  std::int64_t expected() const;

 private:
  std::map<std::string, Missing> by_id_;
  std::set<std::string> not_kept_;
  std::multiset<std::int64_t> expected_;  // Holds the `expected` of each missing instance.
  std::int64_t left_ = 0;
};

}  // namespace conclave::registry
