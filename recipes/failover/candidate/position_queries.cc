#include "conclave/failover/candidate/position_queries.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace conclave::election {
namespace {

// While a hand-over waits for the successor to catch up, the position is read this often.
constexpr Duration kCatchUpInterval = std::chrono::milliseconds(200);

}  // namespace

std::uint64_t PositionQueries::ask(Instant now) {
  poll_at_ = now + kCatchUpInterval;
  context_.actions.emplace_back(ReadPosition{++asked_serial_});
  return asked_serial_;
}

void PositionQueries::poll(Instant now) {
  if (has_answered(asked_serial_) && context_.is_due_else_wake(now, poll_at_)) ask(now);
}

void PositionQueries::ask_after_hook(Instant now) {
  if (is_outdated() && asked_serial_ < after_hook_serial_) ask(now);
}

bool PositionQueries::need_reading_after(TermId ended) {
  const bool is_new = std::exchange(to_read_after_, ended) != ended;
  if (is_new) read_after_ = 0;
  if (is_new && ended != 0) after_term_serial_ = asked_serial_ + 1;
  if (!context_.config.rank_changes) read_after_ = ended;
  return is_new;
}

void PositionQueries::ask_after_term(Instant now, bool is_awaited, bool repeats) {
  if (!context_.config.rank_changes) return;
  const bool has_begun = !std::exchange(was_awaited_, is_awaited) && is_awaited;
  if (asked_serial_ < after_term_serial_ || has_begun) {
    ask(now);
  } else if (is_awaited || repeats) {
    poll(now);
  }
}

void PositionQueries::note_staleness(Instant now, bool is_stale) {
  stale_since_ = is_stale ? std::optional(stale_since_.value_or(now)) : std::nullopt;
  is_overdue_ = stale_since_ && context_.is_due_else_wake(now, *stale_since_ + context_.config.ttl);
}

void PositionQueries::on_answer(Instant now, std::uint64_t serial) {
  answered_at_ = now;
  answered_serial_ = std::max(answered_serial_, serial);
  if (serial >= after_term_serial_) read_after_ = to_read_after_;
}

bool PositionQueries::is_outdated() const {
  const CandidateConfig& config = context_.config;
  return config.is_remembered && config.rank_changes &&
         (role_.runs_hook() || answered_serial_ < after_hook_serial_);
}

}  // namespace conclave::election
