#pragma once

#include <cstdint>
#include <set>
#include <span>

#include "conclave/base/result.h"
#include "conclave/mirror/keys.h"
#include "conclave/mirror/state.h"

namespace conclave::mirror {

// The rules for when a mirror may delete or overwrite a key. README.md gives the reasons.

// Says how certain the mirror is that the source has not been wiped or restored since the copy.
enum class History : std::uint8_t {
  unbroken,   // the source can still be read at the copied revision, and its keys match
  witnessed,  // the copied revision is compacted, but a surviving Witness key rules out a wipe
  unknown,    // nothing was copied yet, or compaction has left no proof against a wipe
};

// Checks whether the source was wiped or restored since the copy was made. `past` is the source at
// the copy's revision, or nullptr if that revision is unavailable. `copy` must have been passed
// through attribute().
//
//   the source                                                                          result
//   is at an older revision than the copy                                               refused
//   has other keys at the copy's revision than were copied                              refused
//   has the same keys at the copy's revision                                            unbroken
//   is compacted, and a key that has not changed since differs from its copy            refused
//   is compacted, and the copy has kept keys whose names were not recorded              unknown
//   is compacted, and still has a witness and at least one unchanged key                witnessed
//   is compacted, and had only keys with a lease                                        witnessed
//   is compacted, the state lacks witnesses, and nothing suggests a restore             witnessed
//   is compacted, in any other case                                                     unknown
Result<History> classify_history(const MirrorState& state, const Snapshot& now,
                                 const Snapshot* past, const CopiedKeys& copy);

// Returns the name digests of the keys that must not be deleted from the copy, even with
// History::witnessed. A restore of the source may have lost these keys: an earlier run kept them,
// or they are newer than every Witness that the source still has.
std::set<Digest> unwitnessed(const MirrorState& state, const Snapshot& now, const CopiedKeys& copy);

// Sets the author of each key in `copy` that is still Author::unknown or Author::probably_mirror.
// The first matching row wins:
//
//   the key                                                        author
//   has the same value as in `remembered`                          the author in `remembered`
//   is listed as foreign in `state`                                other
//   is part of a copy whose checksum matches state.own_sum         mirror
//   is unchanged since state.listed_at, or is in state.pending     mirror
//   has the value that the source had at the copy's revision       mirror
//   is `probably_mirror`, and `past` is unavailable                mirror, unless its value differs
//                                                                  from a source key that has not
//                                                                  changed since the copy
//   anything else                                                  other
void attribute(CopiedKeys& copy, const MirrorState& state, const Snapshot& now,
               const Snapshot* past, const CopiedKeys& remembered);

struct KeyCase {
  bool in_source = false;
  bool in_copy = false;
  bool is_same = false;      // true if the source and the copy have the same value
  bool is_own = false;       // true if a mirror wrote the copy's value
  bool was_deleted = false;  // true if the source deleted the key, as opposed to losing it
  bool replaces = false;     // true if the operator gave --replace
};

enum class Action : std::uint8_t {
  none,
  put,
  erase,
  keep,   // keep the key, because the source lost it and no other copy may exist
  leave,  // do not touch the key, because someone else wrote it
};

// Decides what to do with one key. "Own" means that a mirror wrote the copy's value.
//   source    copy                         action   with `replaces`
//   present   absent                       put      put
//   present   same value                   none     none
//   present   different value, own         put      put
//   present   different value, not own     leave    put
//   absent    absent                       none     none
//   absent    not own                      leave    erase
//   deleted   own                          erase    erase
//   lost      own                          keep     erase
Action action_for(const KeyCase& key);

// Returns the nonces of all mirrors that feed a source, even indirectly. `upstream_states` are the
// states stored in that source. A mirror whose own nonce is in the result is part of a cycle.
std::set<std::uint64_t> upstream_of(std::span<const MirrorState> upstream_states);

}  // namespace conclave::mirror
