#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/election/election.h"
#include "conclave/store/types.h"

namespace conclave::election {

// Identifies a term; 0 means none. It is a hash of the leader's key. The fencing token would not be
// unique, because revisions restart in a wiped store.
using TermId = std::int64_t;
// The value of Entry::synced for a candidate that was running before the first leader was promoted.
inline constexpr TermId kBeforeAnyTerm = 1;

// `fence` is used only for clients such as etcdctl, which reuse one key for several terms.
TermId term_id(std::string_view key, Fence fence = {});
// Returns an id that survives restarts. It includes the host, since candidates can share a value.
std::string candidate_id(std::string_view value, std::string_view host);

// The copies of a candidate's value that are stored for display are truncated to this length.
inline constexpr std::size_t kLabelBytesMax = 200;

// TermRecord::reason (election.h) as an enum.
enum class TermEnd : std::uint8_t {
  none,
  hand_over,
  preempted,
  quit,
  unhealthy,
  promotion_failed,
  cut_off,
  lost,
  withdrawn,
  re_elected,
  unrecorded,
  other,  // a reason that a later release has stored; Term::reason keeps the string
};

struct Term : TermRecord {
  TermId id = 0;
  std::string candidate{};  // the leader's candidate_id(); empty if it does not store its terms
  // The leader's replication position when it was elected. Empty if max_lag is not configured, or
  // if an operator chose the leader with --force.
  std::optional<std::int64_t> chosen_at{};
  // True if this leader was elected in a wiped or restored store, and turned out to lag too far
  // behind a leader whose term the store had lost.
  bool is_disputed = false;
  // True if --forget has removed a replica of this term. The term may then have acknowledged
  // writes, even if fewer than --copies replicas remain (rules/holders.h).
  bool had_more_holders = false;
  std::string new_history{};  // set if the service's position numbering restarted in this term

  bool has_ended() const { return ended_ms != 0; }
  TermEnd why_ended() const;
  void set_why_ended(TermEnd end);
};

struct Pause {
  std::int64_t since_ms = 0;
  std::string key{};  // the leader's queue key, once the leader has confirmed the pause
  LeaseId lease = 0;  // the lease that keeps `key` alive meanwhile; 0 if the store has lost it
  bool resuming = false;
  // True if --resume ran without --force. A backup restored on the leader must then not be
  // overwritten.
  bool spares_restore = false;

  Pause with_resuming(bool value) const { return {since_ms, key, lease, value}; }
  friend bool operator==(const Pause&, const Pause&) = default;
};

// An election's past terms, and whether an operator has paused failover. Both are stored in one key
// without a lease, so that one revision check protects a write against any concurrent change.
struct Memory {
  static constexpr std::size_t kTermsMax = 20;

  std::int64_t serial = 0;    // counts writes, so it drops if the store is restored or wiped
  std::vector<Term> terms{};  // the oldest first
  std::optional<Pause> pause{};

  // Returns a Put that stores this object with `serial` incremented.
  Put put(const std::string& key) const;
  // A malformed value decodes as an empty Memory.
  static Memory decode(std::string_view value);

  // These functions return null if there is no such term.
  Term* find(TermId id);
  const Term* find(TermId id) const;
  const Term* last_promoted(std::size_t skipped = 0) const;
  const Term* last_of(std::string_view candidate) const;
  const Term* paused_term() const;
  // The paused term, if the store has lost the leader's key and the leader has yet to recreate it.
  const Term* awaited_term() const;

  // The position of the latest leader that had one. Leaders without a position, such as etcdctl,
  // are skipped, because they do not make any replica's data newer.
  std::optional<std::int64_t> leader_position() const;
  // The id of the latest term if that term has ended, so that nobody leads. Otherwise 0.
  TermId vacant_after() const;
  // Whether `term` is its candidate's latest, and the service may still be promoted.
  bool awaits_demotion(const Term& term) const {
    return !term.demoted && !term.candidate.empty() && last_of(term.candidate) == &term;
  }

  // Merges the caller's older copy into this newly read one. Returns true if the store turns out to
  // have been restored or wiped.
  bool merge(const Memory& known);
  // Moves `term`, which must be an element of `terms`, to the end.
  void make_latest(const Term& term);
  // Drops old terms, except those needed to choose the next leader or to finish a demotion.
  void trim();
  // Whether `stored` is up to date. The position in a running term is ignored, because it changes
  // constantly and the leader stores it separately, below Keys::records.
  bool is_stored_as(const Memory& stored) const;

 private:
  const Term* last_with_position() const;
};

// The max_lag (no limit) of a candidate that has --copies without --max-lag.
inline constexpr std::int64_t kAnyLag = std::numeric_limits<std::int64_t>::max();
// The highest allowed --copies, because the store keeps at most this many stopped candidates.
inline constexpr std::int64_t kCopiesMax = 50;

// How far `position` is below `leader_position`. The result is never negative and cannot overflow.
std::int64_t lag_of(std::int64_t position, std::int64_t leader_position);

}  // namespace conclave::election
