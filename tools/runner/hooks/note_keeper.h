#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "conclave/failover/candidate/role.h"
#include "conclave/runner/health/hook_report.h"
#include "conclave/runner/hooks/hook_machine.h"

namespace conclave::runner {

struct HookFlaws {
  std::vector<std::string> texts{};
  bool cannot_demote = false;
};

// Combines the reports of a candidate's hooks, and decides how long each finding remains valid.
class NoteKeeper {
 public:
  // notes() reports the leader as unreachable once `fall` checks in a row have failed to reach it.
  explicit NoteKeeper(int fall) : fall_(fall) {}

  // `report` must have an error if and only if the check or the hook failed.
  void on_check(const HookReport& report, bool is_healthy);
  void on_hook_end(HookJob job, const HookReport& report);
  void on_flaws(HookFlaws flaws) { flaws_ = std::move(flaws); }

  election::ServiceNotes notes() const;

 private:
  int fall_;
  HookReport of_check_;
  int rounds_without_leader_ = 0;
  bool is_loading_ = false;
  bool is_last_resort_ = false;
  // Counts passed checks down from 2 after a promotion, as the first may have begun before it.
  int checks_awaited_ = 0;
  std::int64_t copies_ = 0;  // the last number of copies reported in the current role
  std::string check_error_;
  HookReport of_hook_;
  std::string hook_error_;
  HookJob failed_job_ = HookJob::promote;  // the hook that caused hook_error_, if that is set
  std::string refusal_;
  HookFlaws flaws_;
};

}  // namespace conclave::runner
