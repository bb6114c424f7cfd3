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

// What a mirror remembers of the keys on both sides. A name is a key without the prefix.

// A key of the source.
struct SourceKey {
  std::int64_t created = 0;
  std::int64_t modified = 0;
  std::int64_t version = 0;
  LeaseId lease = 0;
  Digest digest = 0;                           // of the value
  std::shared_ptr<const std::string> value{};  // only until it is copied
};
SourceKey source_key_of(KeyValue kv);
using SourceKeys = std::map<std::string, SourceKey>;

// The source's keys at one revision. A change costs the logarithm of their number.
class Snapshot {
 public:
  Snapshot() = default;
  Snapshot(std::int64_t revision, SourceKeys keys);

  const SourceKeys& keys() const { return keys_; }
  const SourceKey* find(const std::string& name) const;
  std::int64_t revision() const { return revision_; }
  // The name of the key without a lease that was created last; nullptr: there is none.
  const std::string* newest() const;
  SourcePoint point(std::size_t witnesses_max = 0) const;

  // Whether the event can follow these keys. If not, it is of another history.
  bool leads_to(const std::string& name, const Event& event) const;
  // nullopt: the key is deleted.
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

// Who has written a key of the copy.
enum class Author : std::uint8_t {
  mirror,
  probably_mirror,  // a mirror that kept no record of its values has, unless others came later
  unknown,
  other,
  unmanaged,  // a file that is not among the mirror's names; not even --replace touches it
};

// A key of the copy.
struct CopiedKey {
  Digest digest = 0;          // of the value
  std::int64_t revision = 0;  // of the last write; 0 in a directory
  Author author = Author::unknown;
  bool is_leased = false;
};
using CopiedKeys = std::map<std::string, CopiedKey>;

// The keys of the copy, with what MirrorState records of them.
class Manifest {
 public:
  Manifest() = default;
  // The caller then adds all keys that the target had at the revision `listed_at`.
  explicit Manifest(std::int64_t listed_at) : listed_at_(listed_at) {}

  const CopiedKeys& keys() const { return keys_; }
  std::optional<CopiedKey> find(const std::string& name) const;
  // nullopt: the key is gone.
  void set(const std::string& name, const std::optional<CopiedKey>& copied);
  void record_in(MirrorState& state);
  // Adds a key whose change is still to come to MirrorState::pending, if it needs that.
  void record_as_pending(const std::string& name, MirrorState& state) const;

 private:
  std::int64_t listed_at_ = 0;
  CopiedKeys keys_{};
  Digest own_sum_ = 0;
  std::set<Digest> foreign_{};
  std::shared_ptr<const std::set<Digest>> foreign_list_{};  // a copy of them
  bool foreign_changed_ = false;                            // since that copy
};

// Whether the key's name shows that a recipe has written it with a lease.
bool is_always_leased(std::string_view key);
// Whether a key with this lease belongs to a lock, an election or another recipe, of Conclave or of
// etcd's clients.
bool is_recipe_key(std::string_view key, LeaseId lease);

// What one key adds to MirrorState::own_sum.
Digest summand_of(std::string_view name, const CopiedKey& copied);

}  // namespace conclave::mirror
