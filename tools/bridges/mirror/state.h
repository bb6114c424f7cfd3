#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/digest.h"
#include "conclave/session/key_roots.h"

namespace conclave::mirror {

// Returns the prefix of the keys that hold long lists of foreign keys (MirrorState::foreign_list).
// Each mirror stores its state under roots::kMirrors in the target. This prefix sorts after the
// state keys of all textual prefixes, and cannot clash with a state key, which has no second "/".
inline std::string foreign_lists_prefix() {
  return std::string(roots::kMirrors) + "\xff\xff/";
}

// Identifies the cluster and the prefix from which the target was copied.
struct MirrorOrigin {
  std::uint64_t cluster_id = 0;         // 0 if unknown
  std::optional<std::string> prefix{};  // includes the namespace; nullopt if unknown
};

// A key that serves as evidence: a store with the same key and create revision had all older keys.
struct Witness {
  Digest name = 0;
  std::int64_t created = 0;
};

// A revision of the source, with evidence that identifies the source's history. Without it, a wiped
// or restored store with the same cluster id and revision numbers would go unnoticed.
struct SourcePoint {
  std::int64_t revision = 0;            // 0 if nothing has been copied
  std::optional<Digest> fingerprint{};  // covers the names, revisions and values of all keys
  // The most recently created keys that have no lease, newest first.
  std::vector<Witness> witnesses{};
  // True for a state from release 0.1, which recorded no witness, or 0.2, which recorded only one.
  bool lacks_witnesses = false;
};

// The state that a mirror stores in its target. Older releases write only the origin, the revision
// and the writer, and ignore the other fields.
struct MirrorState {
  MirrorOrigin origin{};
  SourcePoint point{};       // all deletions up to this point have been handled
  bool is_complete = false;  // true if all puts up to `point` have been copied too
  bool has_kept = false;     // true if the copy has keys that the source lost without a deletion
  std::set<Digest> kept{};   // the names of those lost keys; empty if too many or not recorded

  // `own_sum` is a checksum of what mirrors wrote. `foreign` names the keys that others wrote.
  std::optional<Digest> own_sum{};
  std::set<Digest> foreign{};
  // A long list of foreign names is stored in a separate key, because the state is written with
  // every change. The state holds only the digest of that key's value, or 0 if there is no key.
  std::shared_ptr<const std::set<Digest>> foreign_list{};
  Digest foreign_list_digest = 0;
  // If `own_sum` does not match, the next two fields identify a mirror's keys whose values are
  // older than `point`. A key is a mirror's if it is not foreign and has not changed since the
  // target's revision `listed_at`.
  std::int64_t listed_at = 0;
  std::set<Digest> pending{};  // the summand_of() values of newer keys that are also a mirror's
  // The target's revision at the previous mirror's last write. It is used if `own_sum` is absent.
  std::int64_t written_at = 0;

  std::string writer{};         // the writing mirror's nonce and transaction number
  bool follows = false;         // true if the writing mirror runs without --once
  std::set<Digest> upstream{};  // the nonces of the mirrors that feed the writing mirror's source

  std::uint64_t nonce() const;
  bool is_foreign(std::string_view name) const;
  // Adds `names` to `kept`. With more than `names_max` names, it clears `kept` and sets `has_kept`.
  void record_kept(const std::set<std::string>& names, std::size_t names_max, bool forgets_earlier);
  std::string encode() const;
  // Parses the result of encode(). Returns an empty state if the text is malformed.
  static MirrorState decode(std::string_view text);
  // Returns a description of the copy's origin if it differs from `wanted`, and nullopt otherwise.
  std::optional<std::string> other_than(const MirrorOrigin& wanted) const;
};

std::string text_of_digests(const std::set<Digest>& digests);
std::set<Digest> digests_in(std::string_view text);

}  // namespace conclave::mirror
