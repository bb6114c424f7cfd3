#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/registry/instance.h"

namespace conclave::registry {

// The instances of one service that have vanished from the store without a word. All of a service
// may vanish and return at once, so no operation on one of them looks at the others.
class MissingInstances {
 public:
  struct Missing {
    Instance instance;
    std::int64_t revision = 0;
    Instant since;
    std::int64_t written = 0;   // the revision of its own key, whatever became of its override
    std::int64_t expected = 0;  // set by add(): expected() plus left_ at that time
  };

  // `available`: how many instances got requests just before, this one included. Its id must not be
  // missing already.
  void add(Missing missing, std::int64_t available);
  // `id` must be missing.
  void remove(const std::string& id);
  // Another instance has said that it leaves, so it does not count in expected() any more.
  void one_has_left();

  // From now on the views show the instance, if it is missing.
  void keep(const std::string& id) { not_kept_.erase(id); }
  // The same for all. Returns those that were not kept before.
  std::set<std::string> keep_all() { return std::exchange(not_kept_, {}); }
  bool is_kept(const std::string& id) const {
    return by_id_.contains(id) && !not_kept_.contains(id);
  }
  bool keeps_any() const { return by_id_.size() > not_kept_.size(); }

  const Missing* find(const std::string& id) const;  // nullptr: it is not missing
  std::int64_t count() const { return std::ssize(by_id_); }
  // The most instances that were available or missing just before one of these vanished, minus
  // those that have left since.
  std::int64_t expected() const;

 private:
  std::map<std::string, Missing> by_id_;
  std::set<std::string> not_kept_;
  std::multiset<std::int64_t> expected_;  // Missing::expected of all
  std::int64_t left_ = 0;
};

}  // namespace conclave::registry
