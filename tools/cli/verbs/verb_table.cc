#include "conclave/cli/verbs/verb_table.h"

#include <initializer_list>
#include <string_view>
#include <vector>

namespace conclave::cli {

// Each function returns a table of verbs, and is defined in the file that implements those verbs.
std::span<const Verb> lock_verbs();
std::span<const Verb> election_verbs();
std::span<const Verb> once_verbs();
std::span<const Verb> rollout_start_verbs();
std::span<const Verb> rollout_run_verbs();
std::span<const Verb> rollout_status_verbs();
std::span<const Verb> rollout_order_verbs();
std::span<const Verb> semaphore_verbs();
std::span<const Verb> checkpoint_verbs();
std::span<const Verb> fleetlock_verbs();
std::span<const Verb> task_work_verbs();
std::span<const Verb> task_order_verbs();
std::span<const Verb> register_verbs();
std::span<const Verb> discover_verbs();
std::span<const Verb> override_verbs();
std::span<const Verb> catalog_verbs();
std::span<const Verb> render_verbs();
std::span<const Verb> dns_verbs();
std::span<const Verb> xds_verbs();
std::span<const Verb> status_verbs();
std::span<const Verb> hosts_verbs();
std::span<const Verb> silence_verbs();
std::span<const Verb> console_verbs();
std::span<const Verb> kv_and_txn_verbs();
std::span<const Verb> watch_verbs();
std::span<const Verb> lease_verbs();
std::span<const Verb> compaction_verbs();
std::span<const Verb> mirror_verbs();
std::span<const Verb> setup_verbs();
std::span<const Verb> setup_restore_verbs();
std::span<const Verb> endpoint_verbs();
std::span<const Verb> member_verbs();
std::span<const Verb> snapshot_save_verbs();
std::span<const Verb> snapshot_file_verbs();
std::span<const Verb> alarm_verbs();
std::span<const Verb> account_verbs();
std::span<const Verb> pipe_verbs();
std::span<const Verb> completion_verbs();
std::span<const Verb> version_verbs();

std::span<const Verb> all_verbs() {
  static const std::vector<Verb> verbs = [] {
    std::vector<Verb> all;
    const auto add = [&all](std::string_view job,
                            std::initializer_list<std::span<const Verb>> tables) {
      for (const std::span<const Verb> table : tables) {
        for (const Verb& verb : table) all.emplace_back(verb).job = job;
      }
    };
    add("Locks, elections and scheduled jobs", {lock_verbs(), election_verbs(), once_verbs()});
    add("Upgrades and other work on a few machines at a time",
        {rollout_start_verbs(), rollout_run_verbs(), rollout_status_verbs(), rollout_order_verbs(),
         semaphore_verbs(), checkpoint_verbs(), fleetlock_verbs()});
    add("Queues of tasks", {task_work_verbs(), task_order_verbs()});
    add("Services and gateways", {register_verbs(), discover_verbs(), override_verbs(),
                                  catalog_verbs(), render_verbs(), dns_verbs(), xds_verbs()});
    add("Seeing what is going on",
        {status_verbs(), hosts_verbs(), silence_verbs(), console_verbs()});
    add("Keys and leases",
        {kv_and_txn_verbs(), watch_verbs(), lease_verbs(), compaction_verbs(), mirror_verbs()});
    add("The cluster", {setup_verbs(), setup_restore_verbs(), endpoint_verbs(), member_verbs(),
                        snapshot_save_verbs(), snapshot_file_verbs(), alarm_verbs()});
    add("Users and permissions", {account_verbs()});
    add("Other languages", {pipe_verbs()});
    add("This program", {completion_verbs(), version_verbs()});
    return all;
  }();
  return verbs;
}

}  // namespace conclave::cli
