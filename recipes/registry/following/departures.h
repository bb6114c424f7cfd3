#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <utility>

#include "conclave/registry/entries.h"
#include "conclave/store/types.h"

namespace conclave::registry {

// Remembers recently deleted instance keys, to recognize them if a restore brings them back.
class Departures {
 public:
  // `kv` is the key as it was before the deletion.
  void add(const KeyValue& kv) {
    const Identity identity = identity_of(kv);
    // Ignore keys written by hand or by other tools, because a user may recreate them on purpose.
    if (identity.first == 0) return;
    const auto [last, is_new] = last_revisions_.try_emplace(identity);
    last->second = std::max(last->second, kv.mod_revision);
    if (is_new) order_.push_back(identity);
    if (order_.size() <= kCountMax) return;
    last_revisions_.erase(order_.front());
    order_.pop_front();
  }

  // Returns true if `kv` is an old version of a key that is known to have been deleted since.
  bool contains(const KeyValue& kv) const {
    const auto found = last_revisions_.find(identity_of(kv));
    return found != last_revisions_.end() && kv.mod_revision <= found->second;
  }

 private:
  static constexpr std::size_t kCountMax = 20'000;

  // The lease is included because a process that loses its lease registers again with a new one.
  using Identity = std::pair<std::uint64_t, LeaseId>;
  static Identity identity_of(const KeyValue& kv) { return {announcer_of(kv).nonce, kv.lease}; }

  std::map<Identity, std::int64_t> last_revisions_;
  std::deque<Identity> order_;
};

}  // namespace conclave::registry
