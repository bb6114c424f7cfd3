#pragma once

#include <cstdint>
#include <set>
#include <span>

#include "conclave/base/result.h"
#include "conclave/mirror/keys.h"
#include "conclave/mirror/state.h"

namespace conclave::mirror {

// When a mirror may delete or overwrite. README.md has the reasons.

// How the source relates to the one that was copied.
enum class History : std::uint8_t {
  unbroken,   // it still has the copy's revision, with the same keys
  witnessed,  // it has compacted that revision, but a key that has survived vouches for it
  unknown,    // it has compacted that revision, or nothing was copied yet
};

// `past`: the source at the copy's revision; nullptr if it does not have that. `copy`: after
// attribute().
//
//   the source                                                     result
//   is below the copy's revision                                   refused
//   has other keys at that revision than were copied               refused
//   has the same keys at that revision                             unbroken
//   compacted; has a key that old, with another value than copied  refused
//   compacted; the copy has kept keys whose names are not known    unknown
//   compacted; has a witness, and some key that is unchanged       witnessed
//   compacted; had only keys with a lease                          witnessed
//   compacted; an earlier release recorded too few witnesses,      witnessed
//     and there is no sign of a wipe or a restore
//   compacted; anything else                                       unknown
Result<History> classify_history(const MirrorState& state, const Snapshot& now,
                                 const Snapshot* past, const CopiedKeys& copy);

// Where the history is witnessed, a key that the source lacks was deleted, unless its name is among
// these: it is newer than every witness that has survived, so a backup may lack it, or an earlier
// run has kept it.
std::set<Digest> unwitnessed(const MirrorState& state, const Snapshot& now, const CopiedKeys& copy);

// Decides for each key of an unknown or probable author whether a mirror has written it. The first
// line that applies counts:
//
//   the key                                                        author
//   is as this process has left it (`remembered`)                  as remembered
//   is among the state's others                                    other
//   adds up to the state's sum, together with the rest             mirror
//   is unchanged since a mirror has listed it, or is `pending`     mirror
//   has the value that the source had at the copy's revision       mirror
//   is probably a mirror's, and the source cannot tell             mirror, unless the source has
//                                                                  not changed it and it differs
//   anything else                                                  other
void attribute(CopiedKeys& copy, const MirrorState& state, const Snapshot& now,
               const Snapshot* past, const CopiedKeys& remembered);

struct KeyCase {
  bool in_source = false;
  bool in_copy = false;
  bool is_same = false;      // on both sides
  bool is_own = false;       // a mirror has written what the copy has
  bool was_deleted = false;  // in the source's unbroken history
  bool replaces = false;     // the operator has said that the copy is to equal the source
};

enum class Action : std::uint8_t {
  none,
  put,
  erase,
  keep,   // the source has lost it, and the copy may be all that is left
  leave,  // others have written it
};

//   source  copy                         action   with `replaces`
//   has it  lacks it                     put      put
//   has it  the same                     none     none
//   has it  another value, own           put      put
//   has it  another value, of others     leave    put
//   lacks   lacks it                     none     none
//   lacks   of others                    leave    erase
//   lacks   own, and it was deleted      erase    erase
//   lacks   own, and nobody saw it go    keep     erase
Action action_for(const KeyCase& key);

// The nonces of all mirrors through which keys reach a source, given the states of those that write
// to it. A mirror that finds its own nonce among them is part of a cycle.
std::set<std::uint64_t> upstream_of(std::span<const MirrorState> upstream_states);

}  // namespace conclave::mirror
