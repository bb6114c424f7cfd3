#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "conclave/failover/candidate/candidate_core.h"
#include "conclave/runner/hooks/candidacy.h"

#include "tests/sim/election/election_checker.h"
#include "tests/sim/election/model_guardian.h"
#include "tests/sim/recipes/recipe_process.h"

namespace conclave::sim {

// A candidate and its service. That is a guardian with hooks, which the Candidacy of `conclave
// elect` steers. Or else the service lives in the candidate's process and carries out one order at
// a time, as the callbacks of a Candidate do.
class CandidateProcess final : public RecipeProcess, runner::CandidacyPort {
 public:
  CandidateProcess(ModelServer& server, ElectionChecker& checker, const ServiceFaults& faults,
                   Weather weather, election::CandidateConfig config);

  const ServiceState& state() const { return state_; }
  void set_healthy(bool healthy);
  void set_rank(election::Rank rank);
  void quit() override;
  // SIGTERM, or Candidate::close().
  void terminate();
  void pause(Duration length);
  // The process alone, and the whole machine.
  void kill();
  void crash();

 private:
  void take(const election::Order& order, const std::shared_ptr<session::Claim>& turn);
  void on_finished(const election::Finished& finished);
  bool order_hooks(election::Order order) override;
  void pass_signal(int) override {}
  bool replace_guardian() override { return false; }
  void report(election::Report what) override;
  void tell(const std::string&) override {}
  void warn(const std::string&) override {}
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
  std::optional<runner::Candidacy> candidacy_;  // with a guardian
  std::shared_ptr<session::Claim> turn_;
  bool busy_ = false;
  bool promotion_due_ = false;
  std::optional<election::Order> follow_due_;
  int changes_of_health_ = 0;
};

}  // namespace conclave::sim
