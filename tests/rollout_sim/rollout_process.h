#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "conclave/rollout/facts.h"

#include "tests/recipes_sim/recipe_process.h"
#include "tests/rollout_sim/rollout_checker.h"

namespace conclave::sim {

struct RolloutSetting {
  ModelServer& server;
  RolloutChecker& checker;
  bool calm = false;                          // work succeeds in time, and waits are not given up
  bool restores = false;                      // work is long, and keeps its permit
  Instant outage_began = Instant::min();      // the latest before a restore
  std::map<std::string, std::string> kept{};  // the tokens of the hosts that keep a permit, by id
  int sessions_lost = 0;
};

// What a machine keeps over a reboot.
struct RolloutDisk {
  RolloutRequest request;
  bool shares_id = false;  // with another machine
  std::optional<rollout::Pin> pin{};
  std::optional<RolloutResult> result{};
};

// One boot of a host. Again and again it tells its last result, asks, confirms, works while it
// keeps the permit, and finishes.
class RolloutProcess final : public RecipeProcess {
 public:
  RolloutProcess(RolloutSetting& setting, Weather weather, RolloutDisk& disk);

  void run_later();
  RolloutDisk& disk() { return disk_; }

 private:
  using Then = std::function<void(const Result<RolloutAdmission>&)>;

  template <class Machine>
  std::shared_ptr<rollout::MachineHost<Machine>> drive(Machine machine, Then then);
  void ask();
  void check_hold_back(Instant asked_at);
  void take(const RolloutPermit& permit);
  void confirm();
  void work();
  void end_work();
  void finish(bool then_asks);
  void lose(const Error& error);

  RolloutSetting& setting_;
  RolloutChecker& checker_;
  RolloutDisk& disk_;
  std::shared_ptr<void> driven_;
  int restores_when_told_ = 0;
};

}  // namespace conclave::sim
