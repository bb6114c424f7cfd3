#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "conclave/election/standing/candidate_core.h"

#include "tests/election_sim/election_checker.h"
#include "tests/recipes_sim/recipe_process.h"

namespace conclave::sim {

// How the services of a run behave. Chances are in hundredths.
struct ServiceFaults {
  std::uint64_t promotion_fails = 0;
  std::uint64_t demotion_fails = 0;
  std::uint64_t following_fails = 0;
  std::uint64_t slow = 0;
};

// A candidate and its service, which carries out one order at a time as standing/role.h says.
class CandidateProcess final : public RecipeProcess {
 public:
  CandidateProcess(ModelServer& server, ElectionChecker& checker, const ServiceFaults& faults,
                   Weather weather, election::CandidateConfig config);

  const ServiceState& state() const { return state_; }
  void set_healthy(bool healthy);
  void set_rank(election::Rank rank);
  void quit();
  void pause(Duration length);
  void crash();

 private:
  void take(const election::Order& order);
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
  bool busy_ = false;
  bool promotion_due_ = false;
  std::optional<election::Order> follow_due_;
  int changes_of_health_ = 0;
};

}  // namespace conclave::sim
