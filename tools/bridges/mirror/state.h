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
  std::uint64_t cluster_id = 0;         // the source cluster's id, or 0 if unknown
  std::optional<std::string> prefix{};  // the prefix with its namespace, or nullopt if unknown
};

// A source key that is recorded to detect a wipe or restore. If the source still has this key with
// this create revision, then its history up to that revision matches the copy.
struct Witness {
  Digest name = 0;
  std::int64_t created = 0;
};

// A revision of the source, with evidence that identifies the source's history. The evidence
// reveals a wiped or restored store, even if its cluster id and revision numbers are the same.
struct SourcePoint {
  std::int64_t revision = 0;            // the source's revision, or 0 if nothing has been copied
  std::optional<Digest> fingerprint{};  // a hash of all keys' names, revisions and values
  // The most recently created keys that have no lease, newest first.
  std::vector<Witness> witnesses{};
  // True for a state from release 0.1, which recorded no witness, or 0.2, which recorded only one.
  bool lacks_witnesses = false;
};

// The state that a mirror stores in its target. Older releases write only the origin, the revision
// and the writer, and ignore the other fields.
struct MirrorState {
  MirrorOrigin origin{};
  SourcePoint point{};       // the point up to which the source's deletions have been handled
  bool is_complete = false;  // true if all puts up to `point` have been copied too
  bool has_kept = false;     // true if the copy keeps keys that the source lost, as in a restore
  // Digests of the names of the keys that the source lost and the copy kept. The set is empty if
  // there are too many such keys, or if their names were not recorded.
  std::set<Digest> kept{};

  // `own_sum` is a checksum of what mirrors wrote. `foreign` names the keys that others wrote.
  std::optional<Digest> own_sum{};
  std::set<Digest> foreign{};
  // A long list of foreign keys is stored in its own key instead of in `foreign`, because the state
  // is rewritten with every change. `foreign_list_digest` is the digest of that list, or 0.
  std::shared_ptr<const std::set<Digest>> foreign_list{};
  Digest foreign_list_digest = 0;
  // The target's revision when the mirror listed its keys. If `own_sum` does not match, a key that
  // is not foreign and is unchanged since this revision still counts as written by a mirror.
  std::int64_t listed_at = 0;
  // The summand_of() values of out-of-date keys that a mirror wrote but `listed_at` may not cover.
  std::set<Digest> pending{};
  // The target's revision at the previous mirror's last write. It is used if `own_sum` is absent.
  std::int64_t written_at = 0;

  std::string writer{};         // the transaction that stored this state: "<nonce>-<its number>"
  bool follows = false;         // true if the mirror that wrote this state runs without --once
  std::set<Digest> upstream{};  // the nonces of the mirrors that copy into this mirror's source

  std::uint64_t nonce() const;
  bool is_foreign(std::string_view name) const;
  // Records that the copy keeps the keys `names`, which the source lost. If there are more than
  // `names_max`, `kept` is emptied. `forgets_earlier` first discards the keys recorded so far.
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
