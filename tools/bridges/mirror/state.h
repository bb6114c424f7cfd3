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

// Each mirror keeps its state in a key below roots::kMirrors, in the cluster to which it writes. A
// long list of other writers' keys is below this prefix, which sorts behind the states of all
// prefixes that are text. A state's key has no second "/".
inline std::string foreign_lists_prefix() {
  return std::string(roots::kMirrors) + "\xff\xff/";
}

// Which keys the target has a copy of.
struct MirrorOrigin {
  std::uint64_t cluster_id = 0;         // 0: not known
  std::optional<std::string> prefix{};  // with its namespace; nullopt: not known
};

// A key of the source. A store that has it, created at the same revision, has had all older keys.
struct Witness {
  Digest name = 0;
  std::int64_t created = 0;
};

// A revision of the source, with the marks by which its history can be told from another one. A
// store that was wiped or restored may have the same cluster id and the same revision numbers.
struct SourcePoint {
  std::int64_t revision = 0;            // 0: none
  std::optional<Digest> fingerprint{};  // of all keys: names, revisions and values
  // The keys without a lease that were created last, the newest first.
  std::vector<Witness> witnesses{};
  // Release 0.1 recorded no witness, and release 0.2 only the newest.
  bool lacks_witnesses = false;
};

// What a mirror stores at its target. Earlier releases wrote only the origin, the revision and the
// writer, and they ignore the rest.
struct MirrorState {
  MirrorOrigin origin{};
  SourcePoint point{};       // every deletion up to it has been dealt with
  bool is_complete = false;  // and so has every put
  bool has_kept = false;     // the copy has keys that the source has lost without deleting them
  std::set<Digest> kept{};   // their names; empty if they are too many, or were not recorded

  // The sum over the names and values that mirrors have written, and the names of the other keys.
  std::optional<Digest> own_sum{};
  std::set<Digest> foreign{};
  // The state is written with each change, so it has no room for many names. These have a key of
  // their own, and the state has only the digest of its value; 0: there is no such key.
  std::shared_ptr<const std::set<Digest>> foreign_list{};
  Digest foreign_list_digest = 0;
  // If the sum does not add up, these tell own keys whose values are older than `point`: a key that
  // is unchanged since this revision of the target, and not among `foreign`, is a mirror's;
  std::int64_t listed_at = 0;
  std::set<Digest> pending{};  // and so is a newer one whose summand is here
  // Without own_sum: the target's revision at which the last mirror has written.
  std::int64_t written_at = 0;

  std::string writer{};         // the mirror's nonce, and the number of its transaction
  bool follows = false;         // that mirror copies later changes, too
  std::set<Digest> upstream{};  // the nonces of the mirrors through which keys come to its source

  std::uint64_t nonce() const;
  bool is_foreign(std::string_view name) const;
  // Of more than `names_max` names it records only that there are some.
  void record_kept(const std::set<std::string>& names, std::size_t names_max, bool forgets_earlier);
  std::string encode() const;
  // A malformed text gives an empty state.
  static MirrorState decode(std::string_view text);
  // Describes the origin of the copy if it differs from `wanted`.
  std::optional<std::string> other_than(const MirrorOrigin& wanted) const;
};

std::string text_of_digests(const std::set<Digest>& digests);
std::set<Digest> digests_in(std::string_view text);

}  // namespace conclave::mirror
