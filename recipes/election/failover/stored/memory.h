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

// Identifies a term; 0 means none. The id is a digest of the leader's key and not the fence,
// because fences start again from the beginning in a wiped store.
using TermId = std::int64_t;
// The value of Entry::synced for a candidate that was running before the first leader was promoted.
inline constexpr TermId kBeforeAnyTerm = 1;

// `fence` matters only for other clients, which use the same key for several terms.
TermId term_id(std::string_view key, Fence fence = {});
// Identifies a candidate across its processes. Several candidates may share a value.
std::string candidate_id(std::string_view value, std::string_view host);

// Only this much of a candidate's value is stored outside the queue, for display.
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
  other,  // a word that this release does not know; Term::reason keeps it
};

struct Term : TermRecord {
  TermId id = 0;
  std::string candidate{};  // empty: the leader does not record its own terms
  // The leader's position when it was elected. Set only with a maximum lag, and without --force.
  std::optional<std::int64_t> chosen_at{};
  // The leader was elected while the store had lost earlier terms, and was too far behind them.
  bool is_disputed = false;
  // An operator has removed a replica with --forget, so counting the remaining replicas cannot
  // prove that this term acknowledged no writes (rules/holders.h).
  bool had_more_holders = false;
  std::string new_history{};  // set if the service restarted its position numbers in this term

  bool has_ended() const { return ended_ms != 0; }
  TermEnd why_ended() const;
  void set_why_ended(TermEnd end);
};

struct Pause {
  std::int64_t since_ms = 0;
  std::string key{};  // the leader's queue key, once the leader has confirmed the pause
  LeaseId lease = 0;  // the lease that keeps `key` during the pause; 0: the store has lost it
  bool resuming = false;
  bool spares_restore = false;  // resumed without --force, so restored data must not be overwritten

  Pause with_resuming(bool value) const { return {since_ms, key, lease, value}; }
  friend bool operator==(const Pause&, const Pause&) = default;
};

// The history and the pause of an election. They share one key without a lease, so a single
// comparison of its revision protects a write against any concurrent change.
struct Memory {
  static constexpr std::size_t kTermsMax = 20;

  std::int64_t serial = 0;    // counts writes; a lower number reveals a restored or wiped store
  std::vector<Term> terms{};  // the oldest first
  std::optional<Pause> pause{};

  // The write increments `serial`.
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

  // Adds what the caller knew before this read. Returns true if the store was restored or wiped.
  bool merge(const Memory& known);
  // Moves `term`, which must be an element of `terms`, to the end.
  void make_latest(const Term& term);
  // Drops old terms, except those that the choice of a leader or an unfinished demotion needs.
  void trim();
  // Whether `stored` is up to date. The position of a running term is ignored, because it changes
  // all the time and the leader stores it in its own record.
  bool is_stored_as(const Memory& stored) const;

 private:
  const Term* last_with_position() const;
};

// The maximum lag of a candidate that has --copies without --max-lag.
inline constexpr std::int64_t kAnyLag = std::numeric_limits<std::int64_t>::max();
// The limit of --copies. The cluster remembers at most this many absent candidates.
inline constexpr std::int64_t kCopiesMax = 50;

// How far `position` is below `leader_position`. The result is never negative and cannot overflow.
std::int64_t lag_of(std::int64_t position, std::int64_t leader_position);

}  // namespace conclave::election
