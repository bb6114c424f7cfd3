#pragma once

#include <set>
#include <string>
#include <vector>

#include "conclave/rollout/rules/groups.h"

#include "tests/sim/recipes/simulation.h"
#include "tests/sim/rollout/rollout_checker.h"

namespace conclave::sim {

// The service and the election of RolloutDay::frail. It tells the hosts about both, and checks that
// no admission takes the last healthy instance or moves the leader too early.
class FrailFleet {
 public:
  // `hosts` have their instances of kRolloutService already. The first three are the candidates.
  FrailFleet(Simulation& simulation, RolloutChecker& checker, std::vector<std::string> hosts);

  // It must be no canary, and must not ask before all other hosts are done. Empty: there is none.
  const std::string& late_host() const { return late_host_; }
  // Its instance never fails, so it often has the last healthy one.
  const std::string& sound_host() const { return sound_host_; }
  void add_to(const RolloutRequest& request, rollout::GroupSurvey& survey) const;

 private:
  void set_status(const std::string& id, const std::string& status);
  void on_change(const std::vector<Event>& events);
  void check_admission(const std::string& id);
  void hand_over();
  bool is_done(const std::string& id) const;

  Simulation& simulation_;
  RolloutChecker& checker_;
  const std::vector<std::string> hosts_;
  const std::vector<std::string> candidates_;
  const bool is_database_;  // Its hosts upgrade one at a time.
  std::string leader_;
  const std::string sound_host_;
  std::string late_host_;
  std::set<std::string> of_last_release_;
  std::set<std::string> failing_;
  Instant repaired_at_{};
  Instant second_up_at_{};  // when the service last got a second healthy instance
};

}  // namespace conclave::sim
