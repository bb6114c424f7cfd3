#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "conclave/election/standing/candidate_core.h"

#include "tests/election_sim/election_checker.h"
#include "tests/election_sim/model_guardian.h"
#include "tests/recipes_sim/recipe_process.h"

namespace conclave::sim {

// A candidate and its service. That is a guardian with hooks, or else it lives in the candidate's
// process and carries out one order at a time, as the callbacks of a Candidate do.
class CandidateProcess final : public RecipeProcess {
 public:
  CandidateProcess(ModelServer& server, ElectionChecker& checker, const ServiceFaults& faults,
                   Weather weather, election::CandidateConfig config);

  const ServiceState& state() const { return state_; }
  void set_healthy(bool healthy);
  void set_rank(election::Rank rank);
  void quit();
  void pause(Duration length);
  // The process alone, and the whole machine.
  void kill();
  void crash();

 private:
  void take(const election::Order& order, const std::shared_ptr<session::Claim>& turn);
  void report(election::Report what);
  void pass_on_renewals(Duration every);
  void work();
  void promote();
  void demote();
  void follow(const election::Order& order);
  // Keeps the service busy for a while, and then calls `then`.
  void take_time(Executor::Task then);

  ElectionChecker& checker_;
  const ServiceFaults& faults_;
  ServiceState& state_;
  std::shared_ptr<election::CandidateCore> core_;
  std::optional<ModelGuardian> guardian_;
  std::shared_ptr<session::Claim> turn_;
  bool busy_ = false;
  bool promotion_due_ = false;
  std::optional<election::Order> follow_due_;
  int changes_of_health_ = 0;
};

}  // namespace conclave::sim
