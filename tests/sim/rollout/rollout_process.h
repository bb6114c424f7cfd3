#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "conclave/rollout/rules/groups.h"
#include "conclave/runner/rollout/rollout_host.h"

#include "tests/sim/recipes/model_disk.h"
#include "tests/sim/recipes/recipe_process.h"
#include "tests/sim/rollout/rollout_checker.h"

namespace conclave::sim {

class RolloutProcess;

// On some days each machine has an instance of this service, which --drain-service leaves out.
inline constexpr const char* kSparedService = "spared";

struct RolloutSetting {
  Simulation& simulation;
  RolloutChecker& checker;
  std::function<void(RolloutProcess&)> reboot;
  bool calm = false;                          // work succeeds in time, and waits are not given up
  bool restores = false;                      // work is long, and keeps its permit
  bool has_no_faults = false;                 // at no time of the day
  bool needs_new_version = false;             // a host has found a plan older than its result
  Instant outage_began = Instant::min();      // the latest before a restore
  std::map<std::string, std::string> kept{};  // the tokens of the hosts that keep a permit, by id
  int sessions_lost = 0;
  std::function<void(const RolloutRequest&, rollout::GroupSurvey&)> extend_survey = [](auto&,
                                                                                       auto&) {};
};

// What outlasts a reboot.
struct RolloutComputer {
  runner::RolloutHostOptions options;
  bool shares_id = false;  // with another computer
  ModelDisk disk{};
  int boot = 0;
  int command_boot = 0;  // in which the command has last started
  // It runs the lines of the packaged reboot timer. Unless a reboot is needed, that is the line
  // with --resume, whose command says "not now".
  bool is_reboot_timer = false;
  bool needs_reboot = false;
  // What the simulation has seen when the host's present drain began, whatever the host has noted.
  std::int64_t up_revision = 0;  // of its instance of kRolloutService; 0 if that was not up
  bool was_up = false;           // and that instance was unchanged when the command started
  // RolloutChecker::idle_since() of the other rollout, if the machine's worker was in service.
  std::int64_t served_since = 0;
  int unnoticed_crashes = 0;  // of its instance of kSparedService, which still says that it is up
  // Until then, that instance restarts too quickly for any check to notice.
  Instant crash_loop_ends = Instant::min();
};

// One boot of a host, whose timer starts `rollout run` again and again. The shipped machine decides
// each step. This class carries the steps out, with a command whose length and end are random.
// The host's disk is sometimes full, and a boot sometimes rolls it back to a snapshot.
class RolloutProcess final : public RecipeProcess {
 public:
  RolloutProcess(RolloutSetting& setting, Weather weather, RolloutComputer& computer);

  void run_later();
  RolloutComputer& computer() { return computer_; }

 private:
  using Step = runner::RolloutHostMachine::Step;
  using Goal = rollout::RolloutKeeper::Goal;
  using DrainGoal = runner::DrainMachine::Goal;

  runner::RolloutHostMachine& host() { return host_.value(); }
  rollout::Holder holder();
  void start();
  void take(Step step);
  void acquire();
  void check_permit(const RolloutPermit& permit, Instant asked_at);
  void run_keeper(Goal goal, const std::function<void(const Result<void>&)>& then);
  void run_command();
  void check_start_of_command();
  void restart_instance();
  void crash_spared_instance();
  void check_spared_instance(bool is_done);
  void register_late_instance();
  std::function<void()> add_other_drain();
  std::string present_stop();
  void change_drain(DrainGoal goal);
  void recheck();
  void settle();
  void reboot_if_needed();
  rollout::GroupSurvey survey() const;
  std::string id() const { return host_of(computer_.options.request.id); }
  // The override keys of the machine's past and present instances of kWorkerService, if they have a
  // drain of that rollout.
  std::set<std::string> workers_drained_by(const RolloutChecker& rollout) const;
  std::string present_worker() const;  // its override key; empty if there is no worker
  void note_state_before_drain();
  std::function<void()> check_of_worker();
  const KeyValue* own_entry(bool is_override);
  int draw_wait_status();
  void work_for(Duration longest, const std::function<void(bool lost)>& then);
  void record();

  RolloutSetting& setting_;
  Simulation& simulation_;
  RolloutChecker& checker_;
  RolloutComputer& computer_;
  std::optional<runner::RolloutHostMachine> host_;
  std::shared_ptr<void> operation_;
  std::shared_ptr<void> drain_;
  // As the store had them when this process started.
  std::int64_t first_revision_ = 0;
  std::int64_t first_round_ = 0;
  std::string freed_token_;  // of the saved permit, if it was freed before this process started
  int restores_when_told_ = 0;
  int reboots_asked_for_ = 0;  // in this boot, since the command has last started
  // What has forbidden the command since before the drain ended. Empty: nothing, or not known.
  std::string stop_after_drain_;
};

}  // namespace conclave::sim
