#pragma once

#include <cstdint>
#include <optional>

#include "conclave/base/clock.h"
#include "conclave/once/job.h"
#include "conclave/session/fields.h"

namespace conclave::once {

// A machine that asks whether to run a job.
struct Ask {
  std::int64_t at_ms = 0;     // when it asked, in milliseconds since 1970 by its own wall clock
  std::int64_t every_ms = 0;  // from one tick to the next
  std::int64_t attempts = 1;  // how many runs one tick may have
  // When a machine asked last, the one that began the newest run included; nullopt: not known.
  std::optional<std::int64_t> last_asked_ms{};
};

// What the store remembers of the machines that asked after a run had begun.
struct LaterAsks {
  std::int64_t last_ms = 0;   // when the last one asked, a little early at most
  std::int64_t left_out = 0;  // how many ticks were left out while the run lasted
  // The last of those ticks.
  std::int64_t tick_ms = 0;
  std::int64_t regular_ms = 0;

  void describe(session::FieldCodec& codec);
  friend bool operator==(const LaterAsks&, const LaterAsks&) = default;
};

struct Decision {
  TickState state = TickState::due;
  // If due: the tick of the run that begins now, and its number at that tick.
  std::int64_t tick_ms = 0;
  std::int64_t regular_ms = 0;
  std::int64_t attempt = 1;
};

// Decides from the job's newest run whether a run is due. A pure function.
//
// A tick's regular time is when the first machine asked for it, by that machine's clock. Any
// request earlier than that time plus half a period belongs to the same tick, so clock skew below
// half a period is harmless. A later request belongs to the next tick. A retry keeps its tick's
// time, so that a late retry does not suppress the next tick.
//
// Three rules for odd times:
// - After a silence of more than half a period (and 1/64 of one, for jitter) comes the next tick,
//   whatever the regular time is. So months that are shorter than `every` cost no run.
// - If machines ask early for the next tick, its regular time is still a period after the last. So
//   a job that machines ask for all the time runs once a period, not twice.
// - A tick that lies two periods or more ahead comes from a wrong clock. It does not count, or else
//   the job would rest until that time. Correct clocks never see more: a tick is at most half a
//   period ahead of its own machine's clock, which is less than half a period ahead of ours, and we
//   have waited for a period at most since we asked.
Decision decide(const std::optional<JobRun>& newest, const Ask& ask);

// Ask::last_asked_ms for a job whose newest run is `newest`.
std::int64_t last_asked_ms(const JobRun& newest, const LaterAsks& later, std::int64_t ask_ms,
                           std::int64_t every_ms);

// What to remember of an ask that got the answer `state` and began no run. Machines that ask at
// about the same time change nothing after the first, so a tick costs one write however many ask.
LaterAsks with_ask(LaterAsks later, const JobRun& newest, const Ask& ask, TickState state);

// What the store has said about the lease of a run's holder. Both lengths are rounded down to whole
// seconds.
struct LeaseReading {
  Instant sent_at{};
  Instant answered_at{};
  Duration remaining{};  // below 0: the lease has ended
  Duration granted{};
};

// Whether the holder has certainly renewed its lease between two readings, and so was alive after
// the first. A holder that was killed keeps its lock until the lease ends, so the lock proves
// nothing.
bool was_renewed(const LeaseReading& first, const LeaseReading& later);

}  // namespace conclave::once
