#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/election/election.h"
#include "conclave/session/fields.h"
#include "conclave/store/types.h"

namespace conclave::election {

// Identifies a term; 0 means none. It is a hash of the leader's key. The fencing token would not be
// unique, because revisions restart in a wiped store.
using TermId = std::int64_t;
// The value of a candidate's last followed term if the candidate started before the election had
// its first leader.
inline constexpr TermId kBeforeAnyTerm = 1;

// `fence` is hashed too if the key belongs to a client such as etcdctl, which reuses its key.
TermId term_id(std::string_view key, Fence fence = {});
// Returns an id that survives restarts. It includes the host, since candidates can share a value.
std::string candidate_id(std::string_view value, std::string_view host);

// The copies of a candidate's value that are stored for display are truncated to this length.
inline constexpr std::size_t kLabelBytesMax = 200;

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

// What is known about a promotion that has reset the service's replication offsets, and so has
// begun a new history. rules/histories.h uses it.
struct Renumbering {
  // The former ids of the new history, which the leader's service has since renamed.
  std::vector<std::string> earlier_names{};
  // At the promotion, the same data had `old_position` in `old_history`, and `first_position` in
  // the new history.
  std::string old_history{};
  std::optional<std::int64_t> old_position{};
  std::optional<std::int64_t> first_position{};

  bool had_name(const std::string& name) const;
  void describe(session::FieldCodec& codec);
};

struct Term : TermRecord {
  TermId id = 0;
  std::string candidate{};  // identifies the leader; empty if it keeps no state in the store
  // The leader's replication position when it was elected. Empty if max_lag is not configured, or
  // if an operator chose the leader with --force.
  std::optional<std::int64_t> chosen_at{};
  // True if this leader was elected in a wiped or restored store, and turned out to lag too far
  // behind a leader whose term the store had lost.
  bool is_disputed = false;
  // True if an operator has removed one of this term's replicas with --forget. The term may then
  // have acknowledged writes, even though fewer than --copies of its replicas are still known.
  bool had_more_holders = false;
  // If the service reset its replication offsets in this term, the latest name that it gave the new
  // sequence of offsets. Otherwise empty.
  std::string new_history{};
  Renumbering renumbering{};

  bool has_ended() const { return ended_ms != 0; }
  TermEnd why_ended() const;
  void set_why_ended(TermEnd end);
};

struct Pause {
  std::int64_t since_ms = 0;
  std::string key{};  // the leader's queue key, once the leader has confirmed the pause
  LeaseId lease = 0;  // the long lease that keeps `key` during the pause; 0 if the store lost it
  bool resuming = false;
  // True if --resume ran without --force. In that case failover stays paused if an operator has
  // restored a backup on the leader, so that a replica's data does not overwrite the backup.
  bool spares_restore = false;

  Pause with_resuming(bool value) const { return {since_ms, key, lease, value}; }
  friend bool operator==(const Pause&, const Pause&) = default;
};

// An election's past terms, and whether an operator has paused failover. Both are stored in one key
// without a lease, so that one revision check protects a write against any concurrent change.
struct History {
  static constexpr std::size_t kTermsMax = 20;

  std::int64_t serial = 0;    // counts writes, so it drops if the store is restored or wiped
  std::vector<Term> terms{};  // the oldest first
  std::optional<Pause> pause{};

  Put put(const std::string& key) const;
  // A malformed value decodes as an empty History.
  static History decode(std::string_view value);

  // These functions return null if there is no such term.
  Term* find(TermId id);
  const Term* find(TermId id) const;
  const Term* last_promoted(std::size_t skipped = 0) const;
  const Term* last_of(std::string_view candidate) const;
  const Term* paused_term() const;
  // If failover is paused and the leader's key has vanished from the store, returns that leader's
  // term until the leader has recreated its key. Otherwise returns null.
  const Term* awaited_term() const;

  // The replication position of the latest leader that had one. Leaders without a position, such as
  // etcdctl, are skipped, because they do not make any replica's data newer.
  std::optional<std::int64_t> leader_position() const;
  // The id of the latest term if that term has ended, so that nobody leads. Otherwise 0.
  TermId vacant_after() const;
  // Whether the service that led in `term` still has to be demoted: no demotion is recorded, and
  // its candidate has had no later term. False if the leader keeps no state in the store.
  bool awaits_demotion(const Term& term) const {
    return !term.demoted && !term.candidate.empty() && last_of(term.candidate) == &term;
  }

  // Adds what this process knew (`known`) to this copy, which was just read from the store. Returns
  // true if the store turns out to have been restored or wiped.
  bool merge(const History& known);
  // Moves `term`, which must be an element of `terms`, to the end.
  void make_latest(const Term& term);
  // Drops old terms, except those needed to choose the next leader or to finish a demotion.
  void trim();
  // Whether the store's copy, `stored`, is as up to date as this copy. The current leader's
  // replication position is ignored, because it changes constantly and is stored in another key.
  bool is_stored_as(const History& stored) const;

 private:
  const Term* last_with_position() const;
};

// --copies needs a maximum lag. This value, which means no limit, is used if --max-lag is not set.
inline constexpr std::int64_t kAnyLag = std::numeric_limits<std::int64_t>::max();
// The highest allowed --copies. It is also the number of stopped candidates whose status is kept.
inline constexpr std::int64_t kCopiesMax = 50;

// How far `position` is below `leader_position`. The result is never negative and cannot overflow.
std::int64_t lag_of(std::int64_t position, std::int64_t leader_position);

}  // namespace conclave::election
