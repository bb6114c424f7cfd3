#include "conclave/once/tick.h"

#include <algorithm>
#include <chrono>

namespace conclave::once {

Decision decide(const std::optional<JobRun>& newest, const Ask& ask) {
  const Decision anew{.tick_ms = ask.at_ms, .regular_ms = ask.at_ms};
  if (!newest) return anew;
  const std::int64_t ahead_ms = newest->regular_ms - ask.at_ms;
  const bool wrong_clock = ahead_ms >= 2 * ask.every_ms;
  const bool on_time = -ahead_ms >= ask.every_ms / 2;
  const bool after_silence =
      ask.last_asked_ms && ask.at_ms - *ask.last_asked_ms > ask.every_ms / 2 + ask.every_ms / 64;
  const bool next_tick = wrong_clock || on_time || after_silence;
  if (newest->state == JobRun::State::running) {
    return {.state = next_tick ? TickState::left_out : TickState::under_way};
  }
  if (next_tick && !on_time) return anew;
  if (next_tick) {
    return {.tick_ms = ask.at_ms,
            .regular_ms = std::max(ask.at_ms, newest->regular_ms + ask.every_ms)};
  }
  if (newest->state == JobRun::State::succeeded) return {.state = TickState::done};
  if (newest->attempt >= ask.attempts) return {.state = TickState::given_up};
  return {
      .tick_ms = newest->tick_ms, .regular_ms = newest->regular_ms, .attempt = newest->attempt + 1};
}

std::int64_t last_asked_ms(const JobRun& newest, const LaterAsks& later, std::int64_t ask_ms,
                           std::int64_t every_ms) {
  const bool wrong_clock = later.last_ms - ask_ms >= 2 * every_ms;
  return wrong_clock ? newest.tick_ms : std::max(newest.tick_ms, later.last_ms);
}

LaterAsks with_ask(LaterAsks later, const JobRun& newest, const Ask& ask, TickState state) {
  // Less than the margin that decide() adds to a silence.
  const std::int64_t precision_ms = ask.every_ms / 128;
  if (ask.at_ms - ask.last_asked_ms.value_or(0) > precision_ms) later.last_ms = ask.at_ms;
  if (state != TickState::left_out) return later;
  // A tick that was left out stands for a run, so that it counts once however many machines ask.
  const bool first = later.left_out == 0;
  const Decision next = decide(JobRun{.tick_ms = first ? newest.tick_ms : later.tick_ms,
                                      .regular_ms = first ? newest.regular_ms : later.regular_ms,
                                      .state = JobRun::State::succeeded},
                               ask);
  if (next.state != TickState::due) return later;
  ++later.left_out;
  later.tick_ms = next.tick_ms;
  later.regular_ms = next.regular_ms;
  return later;
}

bool was_renewed(const LeaseReading& first, const LeaseReading& later) {
  constexpr Duration kRounding = std::chrono::seconds(1);
  if (first.remaining < Duration(0) || later.remaining < Duration(0)) return false;
  const Duration elapsed = later.sent_at - first.answered_at;
  // So short a lease always reads as 0. It shows its renewals only by lasting.
  if (later.granted <= kRounding) return elapsed >= 4 * later.granted;
  // A lease that is due reads as 0 until the store removes it. The tenth allows for clock drift.
  return later.remaining > Duration(0) &&
         later.remaining + elapsed - elapsed / 10 >= first.remaining + kRounding;
}

}  // namespace conclave::once
