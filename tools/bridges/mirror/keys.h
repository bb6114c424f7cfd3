#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/mirror/state.h"
#include "conclave/store/types.h"

namespace conclave::mirror {

// These types track the keys of the source and the copy. A "name" is a key without its prefix.

struct SourceKey {
  std::int64_t created = 0;
  std::int64_t modified = 0;
  std::int64_t version = 0;
  LeaseId lease = 0;
  Digest digest = 0;                           // the digest of the value
  std::shared_ptr<const std::string> value{};  // the key's value, or null once it has been copied
};
SourceKey source_key_of(KeyValue kv);
using SourceKeys = std::map<std::string, SourceKey>;

// The source's keys at one revision. Changing a key takes logarithmic time.
class Snapshot {
 public:
  Snapshot() = default;
  Snapshot(std::int64_t revision, SourceKeys keys);

  const SourceKeys& keys() const { return keys_; }
  const SourceKey* find(const std::string& name) const;
  std::int64_t revision() const { return revision_; }
  // Returns the name of the newest key that has no lease, or nullptr if there is none.
  const std::string* newest() const;
  SourcePoint point(std::size_t witnesses_max = 0) const;

  // Returns false if `event` cannot be the key's next change, as after a restore of the source.
  bool leads_to(const std::string& name, const Event& event) const;
  void set(const std::string& name, const std::optional<SourceKey>& key);
  void advance_to(std::int64_t revision) { revision_ = revision; }
  void drop_values();

 private:
  void index(const std::string& name, const SourceKey& key);

  std::int64_t revision_ = 0;
  SourceKeys keys_{};
  Digest fingerprint_ = 0;
  std::set<std::pair<std::int64_t, std::string>> by_create_revision_{};
};

// Says who wrote a key in the copy.
enum class Author : std::uint8_t {
  mirror,
  probably_mirror,  // an older mirror wrote the key, but others may have overwritten it since
  unknown,
  other,
  unmanaged,  // the file is not tracked by the mirror, so even --replace leaves it alone
};

struct CopiedKey {
  Digest digest = 0;          // the digest of the value
  std::int64_t revision = 0;  // the key's mod revision in the target cluster, or 0 for a file
  Author author = Author::unknown;
  bool is_leased = false;
};
using CopiedKeys = std::map<std::string, CopiedKey>;

// Tracks the keys in the copy. record_in() stores a checksum of the keys that a mirror wrote, and
// the set of foreign keys (those that others wrote), in a MirrorState.
class Manifest {
 public:
  Manifest() = default;
  // After construction, call set() for every key that the target had at revision `listed_at`.
  explicit Manifest(std::int64_t listed_at) : listed_at_(listed_at) {}

  const CopiedKeys& keys() const { return keys_; }
  std::optional<CopiedKey> find(const std::string& name) const;
  void set(const std::string& name, const std::optional<CopiedKey>& copied);
  void record_in(MirrorState& state);
  // Call this for a key whose copy is out of date. It adds the key to state.pending if a restarted
  // mirror could not otherwise tell that a mirror wrote the copy.
  void record_as_pending(const std::string& name, MirrorState& state) const;

 private:
  std::int64_t listed_at_ = 0;
  CopiedKeys keys_{};
  Digest own_sum_ = 0;
  std::set<Digest> foreign_{};
  // A copy of foreign_ that MirrorStates share. It is null unless foreign_ is long.
  std::shared_ptr<const std::set<Digest>> foreign_list_{};
  bool foreign_changed_ = false;  // true if foreign_list_ is out of date
};

// Returns true if the key's name has a form that recipes use only for leased keys, such as locks.
bool is_always_leased(std::string_view key);
// Returns true if a recipe, such as a lock, wrote the key. Recipes of etcd's clients count too.
bool is_recipe_key(std::string_view key, LeaseId lease);

// Returns the amount that one key contributes to the checksum MirrorState::own_sum.
Digest summand_of(std::string_view name, const CopiedKey& copied);

}  // namespace conclave::mirror
