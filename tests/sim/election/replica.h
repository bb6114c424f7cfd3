#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "conclave/failover/candidate/candidate_core.h"
#include "conclave/runner/hooks/candidacy.h"
#include "conclave/runner/hooks/hook_machine.h"

#include "tests/sim/election/election_checker.h"
#include "tests/sim/recipes/recipe_process.h"

namespace conclave::sim {

class ReplicaProcess;

using WriteLog = std::vector<std::uint32_t>;

// A database server on its host. It outlives the processes of its candidate.
struct Replica {
  election::CandidateConfig config;
  ReplicaProcess* process = nullptr;  // null: none runs
  Instant has_process_at{};           // the last time at which one ran
  Instant starts_at{};                // when the next process starts
  bool is_retired = false;            // no further process starts
  Duration timeout{};                 // of the next process; 0: none
  std::int64_t position = 0;
  bool healthy = true;
  bool takes_writes = false;
  std::string promoted_on{};  // its key, from the start of a promotion until a demotion succeeds
  Replica* source = nullptr;  // whom it replicates
  Instant stalled_until{};
  Duration follow_time{};   // that its follow hook needs, beyond the usual
  Duration restart_time{};  // for which the service is down from the start of its follow hook
  Instant down_until{};
  std::int64_t lag_after_follow = 0;  // how far its follow hook leaves it behind the leader
  int follow_runs = 0;
  std::set<std::string> has_data_of{};  // the keys of the terms that it has led or followed
  Instant synced_at{};                  // when the last of these was added
  Duration read_time{};                 // that a reading needs, beyond the usual
  Instant changed_at{};                 // when its last hook ended
  Instant read_at{};                    // when the latest finished reading of its position began
  Duration demote_time{};               // that its demotion needs, beyond the usual
  bool is_stuck = false;                // each demotion fails
  bool has_failed_demotion = false;     // its latest demotion has failed
  bool reading_fails = false;
  bool counts_anew = false;  // its position begins at 0 with each promotion
  bool has_fixed_position = false;
  election::Provenance provenance{};
  election::ServiceNotes notes{};
  // The rest is for synchronous_replication.h.
  WriteLog log{};
  bool is_off = false;            // the service is not running, but remembers whom it replicates
  bool is_lowered = false;        // its set-copies hook has made it acknowledge writes alone
  bool is_misconfigured = false;  // an operator has done the same by hand
  bool reports_copies = false;
  std::string remarks{};  // all that its candidates have logged

  bool commits_alone() const { return is_lowered || is_misconfigured; }
};

// A candidate that the cluster remembers, with hooks that act on a Replica, take time and fail.
// The Candidacy and the HookMachine of `conclave elect` run those hooks.
class ReplicaProcess final : public RecipeProcess, runner::CandidacyPort {
 public:
  struct Surroundings {
    const ServiceFaults& faults;
    std::function<void(const Replica&, const election::Order&)> on_order;
    std::function<Replica*(const std::string& value)> find;
    int& sessions_lost;
  };
  ReplicaProcess(ModelServer& server, Weather weather, Replica& replica, Surroundings around);

  void quit() override;
  // With its guardian, so that nothing is demoted.
  void kill();
  // Begins a reading, which replaces one that hangs.
  void read_position();
  // Whether the guardian would demote the service if only the candidate were killed now.
  bool is_guarded() const { return hooks_.is_demotion_due(); }

 private:
  bool order_hooks(election::Order order) override;
  void pass_signal(int) override {}
  bool replace_guardian() override { return false; }
  void report(election::Report what) override { core_->on_report(what, followed_); }
  void tell(const std::string&) override {}
  void warn(const std::string&) override {}

  // Tells the hook machine something in a task of its own, and carries out its actions.
  void drive(std::function<void(Instant now)> tell);
  void start_hook(runner::HookJob job);
  void end_hook_after(Duration length, runner::HookJob job, std::function<bool()> effect);
  void set_copies(Duration length);
  bool follow(const election::Order& order);
  bool attach(const election::Order& order);
  void check_and_read();

  Replica& replica_;
  Surroundings around_;
  std::shared_ptr<election::CandidateCore> core_;
  runner::Candidacy candidacy_{*this, {.stays = true, .has_demote_hook = true}};
  runner::HookMachine hooks_;
  std::shared_ptr<session::Claim> turn_;
  election::Order order_;  // the latest one that the hook machine has got
  std::int64_t wanted_copies_ = 0;
  std::uint64_t orders_ = 0;
  Fence followed_;
  election::ServiceNotes told_notes_;
  Instant timer_ = Instant::max();
  std::uint64_t hook_ = 0;
  std::uint64_t reading_ = 0;
  bool is_reading_ = false;
  std::uint64_t asked_serial_ = 0;
};

}  // namespace conclave::sim
