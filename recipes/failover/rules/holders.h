#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/failover/stored/entries.h"

namespace conclave::election {

// Stored in place of a leader's id when it is unknown which leader a service is replicating.
inline constexpr std::string_view kAnyUpstream = "?";

// Works out which candidates may have acknowledged writes, for a service that acknowledges a write
// only when `copies` candidates have it. This class does no I/O.
//
// The *holders* of a term are its leader, and every candidate that has recorded that it replicates
// this leader. Each acknowledged write is on `copies` holders. So a candidate has all those writes
// if fewer than `copies` holders may have a write that it lacks.
//
// A term with fewer than `copies` holders has acknowledged nothing, unless its leader has
// unreplicated writes. The *deciding* term is the last term that may have acknowledged a write. The
// holders of later terms count as its holders too.
class Holders {
 public:
  // `history` and `records` must outlive this object.
  Holders(const History& history, const std::map<std::string, Entry>& records, std::int64_t copies);

  // The last term that may have acknowledged a write. Null if no leader has been promoted yet.
  const Term* deciding_term() const { return deciding_; }
  bool includes(const Entry& entry) const;
  // Whether the candidate's position shows which acknowledged writes it has. Only then may it lead.
  bool has_comparable_position(const Entry& entry) const;
  // Whether the candidate has stopped replicating the old leader, and has tried to read its
  // replication position since the old leader's term ended.
  bool has_reported(const Entry& entry) const;
  // Returns the names (for display) of the candidates that may have an acknowledged write that
  // `own` lacks.
  std::vector<std::string> possibly_ahead_of(const Entry& own) const;

  // Returns a former leader that may have unreplicated writes (alone.h) that `own` lacks, or null.
  // Only the former leader's position can clear it. Returns `own` if `own` has lost its own writes.
  const Entry* lone_leader_ahead_of(const Entry& own) const;

  // Whether another candidate could take over if the current leader failed now.
  bool has_successor(const Snapshot& snapshot) const;
  // How many running candidates have all the data of the stopped candidate `absent`. Call this only
  // while the election has a leader.
  std::int64_t count_replacements(const Snapshot& snapshot, const Entry& absent) const;

 private:
  void add_earlier_terms_of_same_leader();
  // Whether the candidate has led, or synced with a leader, in or after the last term that may have
  // acknowledged a write. A candidate that has diverged since cannot lead, but may still have
  // acknowledged writes. So the other candidates must still compare their data with its data.
  bool shares_history(const Entry& entry) const;
  std::int64_t count_holders_of(const std::set<std::string>& leaders,
                                const std::set<TermId>& terms) const;
  bool may_have_more(const Entry& holder, const Entry& own) const;
  bool may_have_led_alone(const Term& term) const;
  bool is_current(const Entry* running) const;

  const History& history_;
  const std::map<std::string, Entry>& records_;
  std::int64_t copies_;
  const Term* deciding_ = nullptr;
  std::set<std::string> leaders_;           // the leaders of `deciding_` and of all later terms
  std::set<std::string> promoted_leaders_;  // those of `leaders_` whose promotion is recorded
  std::set<TermId> terms_of_history_;
  // Recent terms whose winner is not recorded as promoted, but had enough replicas to acknowledge
  // writes. The winner might have been promoted, and have died before it could record that.
  std::vector<const Term*> unnoticed_;
};

struct Limits {
  std::int64_t copies = 0;
  Rank max_lag{};
};
// Describes a candidate that takes --copies and --max-lag from the last leader.
struct Heir {
  bool can_detach = false;
  bool has_default = false;       // its hooks imply --copies 2
  std::optional<Limits> given{};  // its own flags, if it has any
};
// Returns --copies and --max-lag for a candidate that sets its own flags. Stricter values of the
// last leader apply until a candidate with other flags leads. Fails like source_of_limits().
Result<Limits> stricter_limits(const History& history, const Entry* leader, const Entry& own,
                               const Heir& heir);
// Returns the candidate from which `own` inherits --copies and --max-lag, or null if there is none.
// `leader` is the last leader's record, if any. Fails with `refused` if the user must give a flag.
Result<const Entry*> source_of_limits(const Snapshot& snapshot, const Entry* leader,
                                      const Entry& own, const Heir& heir);

// Whether a candidate without --copies is ready to lead next. The other candidates then ignore
// --copies too. Otherwise they might stay out of the queue, and lose although they have more data.
bool is_copies_overruled(const Snapshot& snapshot);
// Returns `own` for decide(), with --copies cleared if nobody leads and is_copies_overruled().
Entry with_copies_in_force(const Snapshot* snapshot, Entry own);

}  // namespace conclave::election
