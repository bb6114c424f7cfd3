#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "conclave/election/standing/candidate_core.h"

#include "tests/election_sim/election_checker.h"
#include "tests/recipes_sim/recipe_process.h"

namespace conclave::sim {

class ReplicaProcess;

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
  std::set<std::string> has_data_of{};  // the keys of the terms that it has led or followed
  Instant synced_at{};                  // when the last of these was added
  Instant read_at{};                    // when the latest finished reading of its position began
};

// A candidate that the cluster remembers, with hooks that act on a Replica, take time and fail.
class ReplicaProcess final : public RecipeProcess {
 public:
  struct Surroundings {
    const ServiceFaults& faults;
    std::function<void(const Replica&, const election::Order&)> on_order;
    std::function<Replica*(const std::string& value)> find;
    int& sessions_lost;
  };
  ReplicaProcess(ModelServer& server, Weather weather, Replica& replica, Surroundings around);

  void quit();
  // With its guardian, so that nothing is demoted.
  void kill();

 private:
  void take(const election::Order& order);
  void promote(const std::string& key);
  void demote();
  void follow(const election::Order& order);
  void check_and_read();
  void read_position();
  // Runs a hook, which a later one replaces.
  void run_hook(std::uint64_t failures, std::function<void(bool succeeded)> then);

  Replica& replica_;
  Surroundings around_;
  std::shared_ptr<election::CandidateCore> core_;
  std::uint64_t hook_ = 0;
  std::uint64_t reading_ = 0;
  std::uint64_t asked_serial_ = 0;
  bool is_demoting_ = false;
  std::optional<bool> told_healthy_;
};

}  // namespace conclave::sim
