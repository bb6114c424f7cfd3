#include "conclave/pipe/jobs.h"

#include <chrono>
#include <cstdint>
#include <utility>

#include "conclave/base/stop.h"
#include "conclave/machine/actions.h"
#include "conclave/once/next_ask.h"
#include "conclave/runner/policies/once_text.h"
#include "conclave/session/session_core.h"
#include "conclave/session/wall_clock.h"

namespace conclave::pipe_bridge {
namespace {

// Tries to begin the job in each period, until this process gets a run. Retries through outages.
Result<TickAnswer> await_own_tick(Session& session, const std::string& name,
                                  const OnceOptions& options, const std::stop_token& stop) {
  const std::int64_t every_ms = options.every.count();
  for (;;) {
    const std::int64_t now_ms = session::wall_clock_ms();
    const auto ask = [&](const JobList& list) -> Result<TickAnswer> {
      for (const Job& job : list.jobs) {
        if (!job.runs.empty() && once::is_early(job.runs.front(), now_ms, every_ms))
          return TickAnswer{.newest = job.runs.front()};
      }
      return Once(session, name, options).begin({stop, BootClock::now() + options.every});
    };
    Result<TickAnswer> tick = Once::list(session.core()->store(), name).and_then(ask);
    const bool may_pass = !tick && (machine::is_transient(tick.error().code) ||
                                    tick.error().code == Errc::would_block);
    if (tick ? tick->run.has_value() : !may_pass) return tick;
    const std::int64_t next_ms =
        tick ? once::next_ask_ms(tick->newest.value(), now_ms, every_ms) : now_ms + 500;
    if (!sleep_for(std::chrono::milliseconds(next_ms - session::wall_clock_ms()), stop))
      return Error{Errc::cancelled, "the wait was cancelled"};
  }
}

}  // namespace

Result<HeldRun> begin_job(Session& session, const std::string& name, const OnceOptions& options,
                          bool on_schedule, const AsyncOptions& wait) {
  Result<TickAnswer> tick = on_schedule
                                ? await_own_tick(session, name, options, wait.stop)
                                : Once(session, name, options).begin({wait.stop, wait.deadline});
  if (!tick) return tick.error();
  if (auto& run = tick->run) return HeldRun{std::move(run->lock()), *std::move(run)};
  return Error{tick->state == TickState::given_up ? Errc::refused : Errc::not_found,
               runner::not_here_text(name, *tick)};
}

Result<void> end_run(HeldRun& held, const std::string& outcome) {
  held.run.lock() = std::move(static_cast<Lock&>(held));
  // A run without a recorded result counts as dead, so retry for as long as `conclave once` does.
  return held.run.finish(outcome == "finished" ? 0 : 1, std::chrono::seconds(60));
}

}  // namespace conclave::pipe_bridge
