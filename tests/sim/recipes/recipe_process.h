#pragma once

#include <memory>

#include "conclave/session/session_core.h"

#include "tests/sim/recipes/simulation.h"
#include "tests/support/simulated/model_client.h"
#include "tests/support/simulated/sim_world.h"

namespace conclave::sim {

// Draws a random subset of network faults for a run. If every run had all faults, they would hide
// each other.
Weather draw_weather(World& world);

// A process that uses recipes: a clock, a connection, and a session after the other.
//
// Lifetime: it must outlive the world's events.
class RecipeProcess {
 public:
  // `calm`: its clock runs at the true rate. `sessions_lost` counts its lost sessions.
  RecipeProcess(ModelServer& server, Weather weather, bool calm, int& sessions_lost);
  virtual ~RecipeProcess() = default;
  RecipeProcess(const RecipeProcess&) = delete;
  RecipeProcess& operator=(const RecipeProcess&) = delete;

  SimExecutor& executor() { return executor_; }
  ModelClient& client() { return client_; }

  // Injects a fault into this process only: pauses it, or cuts it off from the store.
  void strike();
  void heal();
  // Fails the simulation if the process, which must be idle, has a watch, or a timer other than
  // that of its session's renewal.
  void check_at_rest(Simulation& simulation);

 protected:
  // False: a session is being opened; ask again later.
  bool has_session();

  World& world_;
  SimExecutor executor_;
  ModelClient client_;
  std::shared_ptr<session::SessionCore> session_;
  session::SessionConfig session_config_;  // of the next session

 private:
  int& sessions_lost_;
  bool opening_ = false;
};

}  // namespace conclave::sim
