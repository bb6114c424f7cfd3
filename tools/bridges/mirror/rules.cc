#include "conclave/mirror/rules.h"

#include <algorithm>

#include "conclave/base/text/format.h"

namespace conclave::mirror {
namespace {

Error broken(const std::string& what) {
  return {Errc::refused,
          what + "; the copy stays as it is. Should it follow, start again with --replace"};
}

// Whether the source's key is unchanged since `revision`, and yet differs from its copy.
bool contradicts(const SourceKey* key, const CopiedKey& copied, std::int64_t revision) {
  return key != nullptr && key->modified <= revision && key->digest != copied.digest;
}

bool is_unchanged(const std::string& name, const SourceKey& key, const SourcePoint& point,
                  const CopiedKeys& copy) {
  const auto copied = copy.find(name);
  return key.modified <= point.revision && copied != copy.end() &&
         copied->second.digest == key.digest;
}

// Returns the create revision of the newest Witness key that the source still has, or 0. A diverged
// store may give a key the same create revision by chance, and more witnesses make a match
// likelier. So all witnesses but the first must also have unchanged values.
std::int64_t witnessed_revision(const SourcePoint& point, const Snapshot& now,
                                const CopiedKeys& copy) {
  std::int64_t revision = 0;
  for (const auto& [name, key] : now.keys()) {
    for (const Witness& witness : point.witnesses) {
      if (witness.created != key.created || witness.name != digest_of(name)) continue;
      if (&witness == &point.witnesses.front() || is_unchanged(name, key, point, copy)) {
        revision = std::max(revision, witness.created);
      }
    }
  }
  return revision;
}

// A restore usually skips at least a billion revisions, or brings back old keys or values.
bool shows_no_restore(const SourcePoint& point, const Snapshot& now, const CopiedKeys& copy) {
  constexpr std::int64_t kRestoreGap = 500'000'000;
  return now.revision() - point.revision < kRestoreGap &&
         std::ranges::all_of(now.keys(), [&](const auto& entry) {
           return entry.second.modified > point.revision ||
                  is_unchanged(entry.first, entry.second, point, copy);
         });
}

bool adds_up(const CopiedKeys& copy, const MirrorState& state, const Snapshot& now) {
  Digest sum = 0;
  for (const auto& [name, copied] : copy) {
    const bool counts = copied.author == Author::unknown && !state.is_foreign(name);
    if (counts) sum += summand_of(name, copied);
  }
  if (state.own_sum == sum) return true;
  // If others deleted or overwrote a key in the copy, use the source's value for the checksum.
  for (const auto& [name, key] : now.keys()) {
    const auto copied = copy.find(name);
    const bool is_lost = copied == copy.end() || copied->second.author == Author::other;
    if (is_lost && key.modified <= state.point.revision && !state.is_foreign(name)) {
      sum += summand_of(name, {.digest = key.digest, .is_leased = key.lease != 0});
    }
  }
  return state.own_sum == sum;
}

}  // namespace

Result<History> classify_history(const MirrorState& state, const Snapshot& now,
                                 const Snapshot* past, const CopiedKeys& copy) {
  const SourcePoint& point = state.point;
  const std::string revision = std::to_string(point.revision);
  if (now.revision() < point.revision) {
    return broken(
        formatted("the source has gone back from revision {} to {}", revision, now.revision()));
  }
  const Error other = broken("the source was wiped or restored: its keys of revision " + revision +
                             " are not those that were copied");
  if (past != nullptr) {
    if (point.fingerprint && point.fingerprint != past->point().fingerprint) return other;
    return History::unbroken;
  }
  bool shares_key = false;
  for (const auto& [name, copied] : copy) {
    const SourceKey* const key = now.find(name);
    if (copied.author != Author::mirror || key == nullptr || key->modified > point.revision)
      continue;
    if (key->digest != copied.digest && state.is_complete) return other;
    shares_key = shares_key || key->digest == copied.digest;
  }
  if (state.has_kept && state.kept.empty()) return History::unknown;
  const bool has_witness = witnessed_revision(point, now, copy) != 0 ||
                           (point.lacks_witnesses && shows_no_restore(point, now, copy));
  // If the source had only leased keys, deleting them is safe: they must not outlive their owners.
  const bool had_only_leased =
      state.is_complete && !point.lacks_witnesses && point.witnesses.empty();
  return (has_witness && shares_key) || had_only_leased ? History::witnessed : History::unknown;
}

std::set<Digest> unwitnessed(const MirrorState& state, const Snapshot& now,
                             const CopiedKeys& copy) {
  std::set<Digest> names = state.kept;
  const std::int64_t revision = witnessed_revision(state.point, now, copy);
  for (const Witness& witness : state.point.witnesses) {
    if (witness.created > revision) names.insert(witness.name);
  }
  return names;
}

void attribute(CopiedKeys& copy, const MirrorState& state, const Snapshot& now,
               const Snapshot* past, const CopiedKeys& remembered) {
  const bool is_untouched = state.own_sum && adds_up(copy, state, now);
  const auto is_own = [&](const std::string& name, const CopiedKey& copied) {
    const auto before = remembered.find(name);
    if (before != remembered.end() && before->second.digest == copied.digest) {
      return before->second.author == Author::mirror;
    }
    if (state.is_foreign(name)) return false;
    if (copied.author == Author::unknown && is_untouched) return true;
    if (copied.revision != 0 && copied.revision <= state.listed_at) return true;
    if (state.pending.contains(summand_of(name, copied))) return true;
    if (past != nullptr) {
      const SourceKey* const then = past->find(name);
      return then != nullptr && then->digest == copied.digest;
    }
    return copied.author == Author::probably_mirror &&
           !contradicts(now.find(name), copied, state.point.revision);
  };
  for (auto& [name, copied] : copy) {
    if (copied.author != Author::unknown && copied.author != Author::probably_mirror) continue;
    copied.author = is_own(name, copied) ? Author::mirror : Author::other;
  }
}

Action action_for(const KeyCase& key) {
  if (!key.in_copy) return key.in_source ? Action::put : Action::none;
  if (key.in_source && key.is_same) return Action::none;
  if (!key.is_own && !key.replaces) return Action::leave;
  if (key.in_source) return Action::put;
  return key.was_deleted || key.replaces ? Action::erase : Action::keep;
}

std::set<std::uint64_t> upstream_of(std::span<const MirrorState> upstream_states) {
  std::set<std::uint64_t> nonces;
  for (const MirrorState& state : upstream_states) {
    if (!state.follows) continue;
    nonces.insert(state.nonce());
    nonces.insert(state.upstream.begin(), state.upstream.end());
  }
  return nonces;
}

}  // namespace conclave::mirror
