#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/election/failover/stored/entries.h"

namespace conclave::election {

// Stands in Entry::upstreams for any leader: nobody knows whom the service replicates.
inline constexpr std::string_view kAnyUpstream = "?";

// The candidates that may have acknowledged writes, if the service acknowledges a write only when
// `copies` candidates have it. Pure.
//
// The holders of a term are its leader, and every candidate that has recorded this leader as an
// upstream. Each acknowledged write is on `copies` of them. So a candidate has all those writes if
// fewer than `copies` holders may have a write that it lacks.
//
// A term with fewer than `copies` holders has acknowledged nothing. The *deciding* term is the last
// one that may have, and the holders of the later terms count as its holders, too.
class Holders {
 public:
  // Both arguments must outlive this object.
  Holders(const Memory& memory, const std::map<std::string, Entry>& records, std::int64_t copies);

  // Null: nobody has been promoted yet.
  const Term* deciding_term() const { return deciding_; }
  bool includes(const Entry& entry) const;
  // Whether the candidate has led or finished following since the deciding term began. It then has
  // the writes of all earlier terms, and its position can be compared with the holders'.
  bool shares_history(const Entry& entry) const;
  // Whether the candidate has detached from the last leader, and has then tried to read its
  // position.
  bool has_reported(const Entry& entry) const;
  // The values of the holders that may have an acknowledged write which `own` lacks.
  std::vector<std::string> doubts_about(const Entry& own) const;

  // The next two are for a term that is running.

  // Whether somebody could lead if the leader failed now.
  bool has_successor(const Snapshot& snapshot) const;
  // How many running holders have everything that `absent` had.
  std::int64_t count_replacements(const Snapshot& snapshot, const Entry& absent) const;

 private:
  void add_earlier_terms_of_same_leader();
  std::int64_t count_holders_of(const std::set<std::string>& leaders,
                                const std::set<TermId>& terms) const;
  bool may_have_more(const Entry& holder, const Entry& own) const;
  bool is_current(const Entry* running) const;

  const Memory& memory_;
  const std::map<std::string, Entry>& records_;
  std::int64_t copies_;
  const Term* deciding_ = nullptr;
  std::set<std::string> leaders_;           // of the deciding term and all later ones
  std::set<std::string> promoted_leaders_;  // those of them whose promotion is recorded
  std::set<TermId> terms_of_history_;
  // Later terms whose promotion may have succeeded unnoticed, with enough replicas still attached.
  std::vector<const Term*> unnoticed_;
};

}  // namespace conclave::election
