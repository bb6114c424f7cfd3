#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/rollout/stored/drains.h"
#include "conclave/rollout/stored/entries.h"

#include "tests/sim/recipes/simulation.h"
#include "tests/sim/rollout/calendars.h"

namespace conclave::sim {

// Of every plan that has a deadline.
inline constexpr std::chrono::seconds kRolloutDeadline{15};
// Each host has one instance of this service, which has the host's id.
inline constexpr const char* kRolloutService = "web";
// If two rollouts run, two of the hosts also have an instance of this service, which is always up.
// Its id is the host's, and its address does not tell on which machine it runs.
inline constexpr const char* kPairService = "pair";
// If two rollouts run, each machine has an instance of this service with a new id at each boot.
inline constexpr const char* kWorkerService = "worker";
// The second rollout knows each machine by its id in the first one, followed by this.
inline constexpr const char* kDomain = ".lan";

inline std::string host_of(const std::string& id) {
  return id.substr(0, id.find(kDomain));
}

// As under release 0.7, both rollouts may work on these machines at once.
inline bool overlooks_own_runs(const std::string& id) {
  return host_of(id) == "host-1" || host_of(id) == "host-4";
}

// Holds each revision against the promises of rollout.h. It uses the recipe's decoders, but none of
// its rules, and counts hosts and failures itself.
class RolloutChecker {
 public:
  // What the store has said so far. It goes back when the store does.
  struct State {
    std::optional<rollout::StoredPlan> plan{};
    std::map<std::string, rollout::Holder> holders{};
    std::set<std::string> held{};
    std::string stored_failures{};
    std::map<std::string, Instant> deadlines{};   // of the holders, in true time
    std::map<std::string, std::string> listed{};  // the zones, by host
    bool marked_as_restored = false;
    // Of the present version.
    struct Round {
      std::map<std::string, rollout::Record> records{};
      std::int64_t failures = 0;
      bool stopped = false;
      bool past_first_wave = false;
      Instant last_end{};
      std::set<std::pair<std::string, std::string>> done_machines{};  // id and machine
      std::set<std::string> unchecked{};  // done, and not checked again since
      // The hosts whose present attempt has been late since the last `forgive`. That delay and a
      // failure of the same attempt are one failure.
      std::set<std::string> overdue{};
      bool restored = false;  // permits that were put back may overfill a wave
    } round{};
  };

  // Each rollout of a simulation has its own checker.
  RolloutChecker(Simulation& simulation, RolloutCalendar calendar, const std::string& name = "r");

  const rollout::Keys& keys() const { return keys_; }
  const RolloutCalendar& calendar() const { return calendar_; }
  const State& known() const { return known_; }
  std::int64_t now_ms() const;
  RolloutHost::State state_of(const std::string& id) const;

  // `same_id`: the cluster keeps its id. Then only the `witnesses` can tell that it has gone back.
  void restored(State backup, bool same_id, std::set<std::string> witnesses);
  int restores() const { return restores_; }
  // The host has in fact installed the version.
  void worked(const rollout::Holder& holder) { worked_.emplace(holder.id, holder.round); }
  bool was_freed(const std::string& token) const { return freed_.contains(token); }

  // This rollout's drain of the host's instance, as the store has it now.
  std::optional<rollout::Drain> drain_of(const std::string& id,
                                         const char* service = kRolloutService) const;
  // The checker of a second rollout on the same hosts, or null.
  const RolloutChecker* other_rollout() const { return other_rollout_; }
  void set_other_rollout(const RolloutChecker& other) { other_rollout_ = &other; }
  // A host is unproven from the start of its command until its check passes. This rollout's drain
  // of such a host must stay, unless the rollout is deleted. Returns the former value.
  bool set_unproven(const std::string& id, bool is_unproven);
  // Whether the host is unproven, and the rollout has not been deleted since its command started.
  bool awaits_repair(const std::string& id) const { return awaiting_repair_.contains(id); }
  // The revision since which the machine has had no permit. It is 0 while it has one.
  std::int64_t idle_since(const std::string& id) const;

  // The hosts that have a member of a cluster, and since when that is down; max: it is up. The
  // simulated store does not depend on them.
  const std::map<std::string, Instant>& members() const { return members_; }
  void set_member(const std::string& id, bool is_up);

  // Whether the host may pass the canaries to repair its instance.
  std::function<bool(const std::string&)> repairs_service = [](auto&) { return false; };

 private:
  void fail(const std::string& what) { simulation_.fail(what); }
  void changed(const std::vector<Event>& events);
  void take_plan(const Event& event, const RolloutEvent& news);
  void take_news(const RolloutEvent& news);
  void take_holder(const Event& event, const RolloutEvent& news);
  Instant timer_began(const std::vector<Event>& events, const std::string& key) const;
  void take_record(const Event& event, const RolloutEvent& news, Instant ended);
  bool is_past_deadline(const std::string& id) const;
  bool may_be_drained(const std::string& id) const;
  // Whether this rollout has left the machine drained, and every host has had the time to see that.
  bool has_left_drained(const std::string& id, const char* service = kRolloutService) const;
  // The same for an upgrade that has failed on the machine, and has not succeeded since.
  bool has_left_damaged(const std::string& id) const;
  bool is_in_last_wave() const;
  std::set<std::string> begun_hosts() const;
  void check_soak(const std::string& what);
  void check_capacity(const rollout::Holder& holder, const RolloutPlan::KeepUp& term);
  void check_admission(const rollout::Holder& holder);
  void check_wave(const rollout::Holder& holder, const RolloutPlan& plan);
  void check_majority(const rollout::Holder& holder);
  void check_stop();
  void check_drains();
  void check_pair(const rollout::Holder& holder);
  void check_machine(const rollout::Holder& holder);
  void take_pair_override(const std::string& id, const KeyValue& kv);

  Simulation& simulation_;
  const rollout::Keys keys_;
  const RolloutCalendar calendar_;
  const RolloutChecker* other_rollout_ = nullptr;
  State known_;
  int restores_ = 0;
  bool is_new_machine_ = false;  // the present revision admits one
  // Since the latest restore, until an operator resumes.
  bool is_other_cluster_ = false;
  std::set<std::string> witnesses_;
  Instant restored_at_{};
  std::map<std::string, Instant> instance_changes_;  // the latest, by instance
  std::map<std::string, Instant> members_;
  std::map<std::string, Instant> repaired_;
  std::map<std::string, Instant> pair_changes_;    // the latest of each override, by host
  std::map<std::string, Instant> drain_changes_;   // the latest of any override, by instance
  std::map<std::string, Instant> permit_changes_;  // the latest, by machine
  std::map<std::string, Instant> damaged_at_;      // by machine
  Instant created_at_{};                           // of the plan, or the end of its abort
  std::set<std::string> unproven_;
  std::set<std::string> awaiting_repair_;
  std::map<std::string, std::int64_t> idle_since_;
  std::set<std::string> tokens_;
  std::set<std::string> freed_;
  std::set<std::pair<std::string, std::int64_t>> worked_;  // host and round
};

}  // namespace conclave::sim
