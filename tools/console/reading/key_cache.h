#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/console/reading/partial_store.h"
#include "conclave/console/reading/recipes.h"
#include "conclave/console/reading/rights.h"

namespace conclave::console {

// The lock, rollout or the like that a key is part of. Locks and elections are both `locks` here:
// only their whole queue tells them apart. All silences belong to the section `cluster`.
struct Owner {
  Section section = Section::locks;
  std::string name{};
};
// By the key's name alone, which does not tell a contender from data. Users' data, such as a
// checkpoint, has none, and neither have the keys of a recipe that is polled.
std::optional<Owner> owner_by_root(std::string_view key);
// Also of contenders. nullopt: it is data, whose value the console does not keep.
std::optional<Owner> owner_of(const KeyValue& kv);

// What the console keeps of a store: the keys of the recipes, with their values.
struct KeyCache {
  std::int64_t revision = 0;
  std::map<std::string, KeyValue, std::less<>> values{};
  std::uint64_t cluster_id = 0;  // from which they were read
  Visibility visibility{};
  std::vector<std::string> namespaces{};  // that had keys of recipes when these keys were read

  // A key of the recipes. If it is absent, it has no value and its revisions are 0.
  const KeyValue& entry(std::string_view key) const;
};

// Answers reads from a KeyCache, so that the recipes' own functions decode it. Their blocking calls
// return at once. Like the store, it refuses to read keys that are not visible. It has no history.
// leases() lists those of the keys below `leased_prefix`.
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
