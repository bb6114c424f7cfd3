#pragma once

#include <cstdint>
#include <optional>

#include "conclave/failover/candidate/candidate_context.h"
#include "conclave/failover/candidate/candidate_role.h"

namespace conclave::election {

// Asks the service for its position, and knows how recent the latest answer is. The queries are
// numbered, because an answer counts only if its query began after the hook or term in question.
class PositionQueries {
 public:
  PositionQueries(CandidateContext& context, const CandidateRole& role)
      : context_(context), role_(role) {}

  // Returns the number of the query.
  std::uint64_t ask(Instant now);
  // Asks again, once the last query is answered and a short time has passed.
  void poll(Instant now);
  // Asks if a hook has ended since the last query began.
  void ask_after_hook(Instant now);
  // Makes the position stale until it is read after the term `ended`, or 0 for none. Returns false
  // if the last call has named the same term.
  bool need_reading_after(TermId ended);
  // Sends the query that need_reading_after() has made due. `is_awaited` says that a demoted leader
  // waits for this candidate to catch up. Then, or with `repeats`, the position is polled.
  void ask_after_term(Instant now, bool is_awaited, bool repeats);
  // `is_stale` says that a failover waits for a new reading of our position.
  void note_staleness(Instant now, bool is_stale);

  void on_answer(Instant now, std::uint64_t serial);
  // Marks the position as outdated until it is read again, because the hook may have changed data.
  void on_hook_ended() { after_hook_serial_ = asked_serial_ + 1; }

  bool has_answered(std::uint64_t serial) const { return answered_serial_ >= serial; }
  Instant answered_at() const { return answered_at_; }
  bool is_outdated() const;
  // The term after whose end a query has begun and finished, even with an error, or 0.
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
  std::uint64_t after_term_serial_ = 0;  // the same after the end of `to_read_after_`
  TermId to_read_after_ = 0;
  TermId read_after_ = 0;
  Instant answered_at_{};
  Instant poll_at_{};
  bool was_awaited_ = false;
  std::optional<Instant> stale_since_;
  bool is_overdue_ = false;
};

}  // namespace conclave::election
