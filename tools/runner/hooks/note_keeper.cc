#include "conclave/runner/hooks/note_keeper.h"

#include <algorithm>

namespace conclave::runner {

void NoteKeeper::on_check(const HookReport& report, bool is_healthy) {
  // A failing check may end before it reports its warnings, so keep the earlier warnings then.
  const bool has_passed = report.error.empty();
  if (has_passed || !report.warnings.empty()) of_check_ = report;
  // If the check could not query the service, keep the values from an earlier check.
  if (report.copies != 0) copies_ = report.copies;
  is_last_resort_ = report.is_last_resort || (is_last_resort_ && !has_passed);
  if (has_passed && checks_awaited_ > 0) --checks_awaited_;
  rounds_without_leader_ =
      report.cannot_reach_leader ? std::min(rounds_without_leader_ + 1, fall_) : 0;
  // The service counts as loading until it is healthy, which may take several checks that pass.
  if (!report.error.empty() || is_healthy)
    is_loading_ = !report.error.empty() && report.has_progress;
  if (is_healthy) check_error_.clear();
  if (!is_healthy && !report.error.empty()) check_error_ = report.error;
}

void NoteKeeper::on_hook_end(HookJob job, const HookReport& report) {
  if (job == HookJob::prepare) {
    refusal_ = report.error;
    return;
  }
  if (job == HookJob::promote || job == HookJob::follow) copies_ = 0;
  // Wait for two checks, because the first may have begun before the promotion ended.
  if (job == HookJob::promote) checks_awaited_ = 2;
  of_hook_ = report;
  if (!report.error.empty()) {
    hook_error_ = std::string(hook_name(job)) + ": " + report.error;
    failed_job_ = job;
  } else if (job == failed_job_ || job == HookJob::promote || job == HookJob::follow) {
    // The demotion after a failed promotion must not clear the promotion's error.
    hook_error_.clear();
  }
}

election::ServiceNotes NoteKeeper::notes() const {
  HookReport all;
  all.add({.warnings = flaws_.texts});
  all.add(of_hook_);
  all.add(of_check_);
  return {.warnings = all.warnings,
          .check_error = check_error_,
          .hook_error = hook_error_,
          .refusal = refusal_,
          .cannot_reach_leader = rounds_without_leader_ >= fall_,
          .cannot_demote = flaws_.cannot_demote,
          .is_loading = is_loading_,
          .is_last_resort = is_last_resort_,
          .acknowledgers = of_check_.acknowledgers.value_or(0),
          .copies = copies_,
          .counts_acknowledgers = of_check_.acknowledgers.has_value(),
          .awaits_copies = is_last_resort_ && checks_awaited_ > 0,
          .facts = of_check_.facts,
          .position_unit = of_check_.position_unit};
}

}  // namespace conclave::runner
