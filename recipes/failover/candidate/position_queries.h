#pragma once

#include <cstdint>
#include <optional>

#include "conclave/failover/candidate/candidate_context.h"
#include "conclave/failover/candidate/candidate_role.h"

namespace conclave::election {

// Asks the service for its position, and tracks how recent the latest response is. Queries are
// numbered, because a response is fresh only if its query began after the last hook or term ended.
class PositionQueries {
 public:
  PositionQueries(CandidateContext& context, const CandidateRole& role)
      : context_(context), role_(role) {}

  // Returns the number of the query.
  std::uint64_t ask(Instant now);
  // Sends another query, once the last query has a response and a short time has passed.
  void poll(Instant now);
  // Sends a query if a hook has ended since the last query began.
  void ask_after_hook(Instant now);
  // Marks the position as stale until it is read after the end of the term `ended` (0 for no term).
  // Returns false if the previous call named the same term.
  bool need_reading_after(TermId ended);
  // Sends the query that need_reading_after() has asked for. `is_awaited` is true if a demoted
  // leader waits for us to catch up. If `is_awaited` or `repeats` is true, the position is polled.
  void ask_after_term(Instant now, bool is_awaited, bool repeats);
  // `is_stale` says that a failover waits for a new reading of our position.
  void note_staleness(Instant now, bool is_stale);

  void on_answer(Instant now, std::uint64_t serial);
  // Marks the position as outdated until it is read again, because the hook may have changed data.
  void on_hook_ended() { after_hook_serial_ = asked_serial_ + 1; }

  bool has_answered(std::uint64_t serial) const { return answered_serial_ >= serial; }
  Instant answered_at() const { return answered_at_; }
  bool is_outdated() const;
  // The ended term after which the position was last queried, even if the query failed. 0 if none.
  TermId read_after() const { return read_after_; }
  // Whether a failover has waited a whole TTL for a new reading. A query or a hook can hang even
  // though the health check passes.
  bool is_overdue() const { return is_overdue_; }

 private:
  CandidateContext& context_;
  const CandidateRole& role_;

  std::uint64_t asked_serial_ = 0;
  std::uint64_t answered_serial_ = 0;
  std::uint64_t after_hook_serial_ = 0;  // the number of the first query after the last hook
  std::uint64_t after_term_serial_ = 0;  // the first query after the term `to_read_after_`
  TermId to_read_after_ = 0;
  TermId read_after_ = 0;
  Instant answered_at_{};
  Instant poll_at_{};
  bool was_awaited_ = false;
  std::optional<Instant> stale_since_;
  bool is_overdue_ = false;
};

}  // namespace conclave::election
