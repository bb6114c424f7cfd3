#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <ranges>
#include <string>
#include <string_view>

#include "conclave/console/reading/partial_store.h"
#include "conclave/console/reading/permissions.h"
#include "conclave/console/reading/recipes.h"

namespace conclave::console {

// The item that a key belongs to, such as a lock. An election's keys get the section `locks`,
// because one key alone does not tell an election from a lock. Silences get the section `cluster`.
struct Owner {
  Section section = Section::locks;
  std::string name{};
};
// Returns the owner of a key under a recipe's root prefix, such as "+svc/". Returns nullopt for
// contenders of locks and elections, for user data, and for recipes with Recipe::is_polled.
std::optional<Owner> owner_by_root(std::string_view key);
// Like owner_by_root(), but also recognizes contenders. User data has no owner and is not cached.
std::optional<Owner> owner_of(const KeyValue& kv);

struct KeyCache {
  std::int64_t revision = 0;
  std::map<std::string, KeyValue, std::less<>> values{};
  std::uint64_t cluster_id = 0;  // the cluster that the keys were read from
  Visibility visibility{};
  std::vector<std::string> namespaces{};  // the key namespaces in which recipes were found

  // Returns the cached key. An absent key has an empty value and revisions of 0.
  const KeyValue& entry(std::string_view key) const;
  // Returns the cached keys that begin with `prefix`, in order.
  auto below(std::string_view prefix) const {
    const std::string end = prefix_end(std::string(prefix));
    const auto last = prefix.empty() ? values.end() : values.lower_bound(end);
    return std::ranges::subrange(values.lower_bound(prefix), last) | std::views::values;
  }
};

// A Store that serves reads from a KeyCache, so that the recipes' own functions can decode the
// cache without blocking. Like the real store, it refuses to read keys that the user may not see.
// It has no history. leases() returns the leases of the keys under `leased_prefix`.
class CachedStore final : public PartialStore {
 public:
  explicit CachedStore(const KeyCache& cached, std::string leased_prefix = {});

  std::uint64_t cluster_id() const override { return cached_.cluster_id; }
  void get(Get get, Instant deadline, Done<GetResult> done) override;
  void txn(Txn txn, Instant deadline, Done<TxnResult> done) override;
  void leases(Instant deadline, Done<std::vector<LeaseId>> done) override;

 private:
  Result<GetResult> read(const Get& get) const;

  const KeyCache& cached_;
  std::string leased_prefix_;
};

}  // namespace conclave::console
