#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "conclave/failover/candidate/role.h"
#include "conclave/runner/health/hook_report.h"
#include "conclave/runner/hooks/hook_machine.h"

namespace conclave::runner {

// The hooks that cannot start.
struct HookFlaws {
  std::vector<std::string> texts{};
  bool cannot_demote = false;
};

// Decides for how long the reports of a candidate's hooks hold, and sums them up. Pure.
class NoteKeeper {
 public:
  // `fall`: how many checks in a row must miss the leader before that is noted.
  explicit NoteKeeper(int fall) : fall_(fall) {}

  // The reports have an error exactly if the run has failed.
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
  int checks_awaited_ = 0;   // until one has surely seen the service as the leader
  std::int64_t copies_ = 0;  // as last reported in the present role
  std::string check_error_;
  HookReport of_hook_;
  std::string hook_error_;
  HookJob failed_job_ = HookJob::promote;  // valid with `hook_error_`
  std::string refusal_;
  HookFlaws flaws_;
};

}  // namespace conclave::runner
