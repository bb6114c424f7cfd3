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

// Identifies a term. It is a digest of the leader's key, because fences begin anew in a store that
// was wiped. 0 stands for no term.
using TermId = std::int64_t;
// What a candidate has "followed" if it ran before anybody was promoted.
inline constexpr TermId kBeforeAnyTerm = 1;

// `fence` counts only for other clients, which use the same key for several terms.
TermId term_id(std::string_view key, Fence fence = {});
// Identifies a candidate across its processes. Several candidates may share a value.
std::string candidate_id(std::string_view value, std::string_view host);

// Enough of a value to tell who a candidate is that is not in the queue.
inline constexpr std::size_t kLabelBytesMax = 200;

struct Term : TermRecord {
  TermId id = 0;
  std::string candidate{};  // empty: the leader does not record its own terms
  // The leader's position when it was chosen under a maximum lag, unless it was forced.
  std::optional<std::int64_t> chosen_at{};
  // The leader was chosen while the store had lost earlier terms, and was too far behind them.
  bool is_disputed = false;
  // An operator has forgotten a holder, so the remaining ones may be too few to show that this term
  // has acknowledged writes (rules/holders.h).
  bool had_more_holders = false;
  // If the leader's service has begun to count anew in this term, the name of that history.
  std::string new_history{};

  bool has_ended() const { return ended_ms != 0; }
};
// The reasons that others note when they find that a leader's key is gone.
inline constexpr std::string_view kTermLost = "lost";
inline constexpr std::string_view kTermUnknown = "unknown";
// The leader has stayed in office on promises, and the next term is its own.
inline constexpr std::string_view kTermReElected = "re-elected";

struct Pause {
  std::int64_t since_ms = 0;
  std::string key{};  // of the leader, once it has confirmed the pause
  LeaseId lease = 0;  // the long lease of that key; 0: the store has lost it
  bool resuming = false;
  bool spares_restore = false;  // the operator who resumes has not given --force

  Pause with_resuming(bool value) const { return {since_ms, key, lease, value}; }
  friend bool operator==(const Pause&, const Pause&) = default;
};

// What the cluster remembers of an election as a whole. It is the value of one key without a lease,
// so that each change can compare the revision of all that it depends on.
struct Memory {
  static constexpr std::size_t kTermsMax = 20;

  std::int64_t serial = 0;    // counts the writes, so a lower one shows that the store went back
  std::vector<Term> terms{};  // the oldest first
  std::optional<Pause> pause{};

  // The `serial` that is written is one higher.
  Put put(const std::string& key) const;
  // A value of another form is an empty memory.
  static Memory decode(std::string_view value);

  // Each returns null if there is no such term.
  Term* find(TermId id);
  const Term* find(TermId id) const;
  const Term* last_promoted(std::size_t skipped = 0) const;
  const Term* last_of(std::string_view candidate) const;
  const Term* paused_term() const;
  // The paused term, if the store has lost its key and the leader has yet to make it again.
  const Term* awaited_term() const;

  // The position of the present or the last leader that had one. A leader without a position, such
  // as etcdctl, makes no replica's data newer.
  std::optional<std::int64_t> leader_position() const;
  // The latest term, if it has ended and no other has begun; otherwise 0.
  TermId vacant_after() const;

  // Adds what a candidate has `known` before it read this. Returns whether the store has gone back.
  bool merge(const Memory& known);
  // Moves one of `terms` to the end.
  void make_latest(const Term& term);
  // Drops old terms, but none that a rule still needs.
  void trim();
  // Whether `stored` says the same. The position of a running term does not count, because it
  // changes all the time and the leader's own record has it.
  bool is_stored_as(const Memory& stored) const;

 private:
  const Term* last_with_position() const;
};

// The maximum lag of a candidate that has --copies without --max-lag.
inline constexpr std::int64_t kAnyLag = std::numeric_limits<std::int64_t>::max();
// The cluster remembers no more absent candidates than this.
inline constexpr std::int64_t kCopiesMax = 50;

// How far `position` is below `leader_position`. It is never negative, and does not overflow.
std::int64_t lag_of(std::int64_t position, std::int64_t leader_position);

}  // namespace conclave::election
