#include "conclave/runner/policies/once.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <unistd.h>

#include "conclave/base/text/utf8.h"
#include "conclave/machine/actions.h"
#include "conclave/once/entries.h"
#include "conclave/runner/guardian/notice.h"
#include "conclave/runner/policies/once_text.h"
#include "conclave/runner/supervisor/queue_text.h"

namespace conclave::runner {
namespace {

// Limits the wait for other hosts, so that computing its deadline cannot overflow.
constexpr std::chrono::milliseconds kJobWaitMax = std::chrono::hours(8760);
// How long to try to record the end of a run while the store cannot be reached. Without the record,
// the run counts as dead.
constexpr std::chrono::seconds kRecordRunFor(60);

Outcome run_and_record(Supervisor& supervisor, const std::string& name, ActiveRun& run,
                       Instant period_end) {
  const HeldTurn turn{
      .what = "the lock of the job " + name_text(name),
      .valid_until = [&run] { return run.lock().valid_until(); },
      .lost = run.lock().lost(),
      .environment = {{"CONCLAVE_FENCE", std::to_string(run.lock().fence().revision)},
                      {"CONCLAVE_JOB_NAME", name},
                      {"CONCLAVE_TICK", std::to_string(run.record().tick_ms / 1000)},
                      {"CONCLAVE_ATTEMPT", std::to_string(run.record().attempt)}}};
  const CommandEnd end = supervisor.run_command(turn);
  run.note_terminated(as_utf8(end.leftovers.data()));
  Outcome outcome = outcome_of_work(end, supervisor.outcome_of(end, turn));
  // If the store cannot be reached, a signal ends the process after StopOnSignal::kPatience.
  supervisor.interruptible([&](const std::stop_token&) {
    Result<void> recorded = run.finish(outcome.status, kRecordRunFor);
    // While the store is full, retry: our lock stops others from repeating this period's run.
    while (!recorded && machine::is_store_full(recorded.error()) && BootClock::now() < period_end) {
      recorded = run.finish(outcome.status, kRecordRunFor);
    }
    if (recorded) return;
    remark(name_text(name) +
           " counts as dead: the store does not know how it ended: " + recorded.error().message);
  });
  return outcome;
}

Result<Outcome> report_skipped_start(const std::string& name, const OnceOptions& job,
                                     const TickAnswer& tick, bool quiet, bool tells) {
  const bool has_two_schedules =
      tick.newest && once::has_other_period(*tick.newest, job.every.count());
  // A cron line with a longer period and --quiet is a fallback, which may have another command.
  const bool is_fallback = has_two_schedules && quiet && job.every.count() > tick.newest->every_ms;
  const bool has_attempts = tick.newest && tick.newest->attempt < job.most_attempts();
  if (tick.state == TickState::given_up && !has_attempts)
    return Error{Errc::refused, not_here_text(name, tick)};
  if (tick.state == TickState::given_up || (tick.is_other_job && !is_fallback))
    return Error{Errc::refused, other_job_text(name)};
  // Report a skipped period, so that cron sends a mail. Only the first host to notice reports it.
  if (tells || (tick.first_to_notice && !quiet)) try_to_tell(not_here_text(name, tick));
  if (has_two_schedules && !quiet) {
    remark("warning: " + name_text(name) + " " +
           once::skipped_text(
               {HolderInfo::of_this_process({}), job.every.count(), tick.newest->every_ms}));
  }
  return Outcome{.status = tick.first_to_notice ? static_cast<int>(ExitStatus::timed_out) : 0};
}

}  // namespace

Result<Outcome> run_job_if_due(SupervisorOptions options, const std::string& name,
                               const OnceOptions& job) {
  // Other hosts wait for a renewal before they skip the job, so renew often even with a long TTL.
  options.longest_renew_interval = std::chrono::seconds(1);
  // cron mails all output, so a process that skips the job says so only on a terminal.
  const bool tells = !options.quiet && ::isatty(STDERR_FILENO) == 1;
  return supervise(options, [&](Supervisor& supervisor) -> Result<Outcome> {
    const Duration period = std::min(job.every, kJobWaitMax);
    const Instant period_end = BootClock::now() + period;
    TickAnswer tick;
    const auto ask = [&](Session& session, WaitOptions waiting) -> Result<void> {
      if (!tells) waiting.tell = nullptr;
      if (waiting.only_if_free) waiting.deadline = BootClock::now();
      Result<TickAnswer> response = Once(session, name, job).begin(waiting.queue_options(name));
      if (!response) return response.error();
      tick = *std::move(response);
      return {};
    };
    const auto waited = supervisor.wait("the job " + name_text(name), ask, period);
    if (waited.signal != 0) return Outcome{.signal = waited.signal};
    if (!waited.acquired) return waited.acquired.error();
    if (!tick.run) return report_skipped_start(name, job, tick, options.quiet, tells);
    if (tells) supervisor.tell(early_text(name, tick.run->record()));
    return run_and_record(supervisor, name, *tick.run, period_end);
  });
}

}  // namespace conclave::runner
