#include "conclave/bench/workload.h"

#include "conclave/bench/locks/lock_workloads.h"
#include "conclave/bench/tasks/task_workload.h"

namespace conclave::bench {

Result<std::vector<Row>> run_console(Rig& rig);
Result<std::vector<Row>> run_election(Rig& rig);
Result<std::vector<Row>> run_rollout(Rig& rig);
Result<std::vector<Row>> run_xds_bridge(Rig& rig);

namespace {

constexpr int kAnyNumber = 1'000;

constexpr Workload kWorkloads[] = {
    {"W1", "put, one client", "w1-", kAnyNumber, run_put_one},
    {"W2", "put, 100 and 1000 clients", "w2-", kAnyNumber, run_put_many},
    {"W3", "range of one key, one client", "w3-", kAnyNumber, run_range_one},
    {"W4", "range of one key, 1000 clients; of a prefix", "w4-", kAnyNumber, run_range_many},
    {"W5", "compare-and-swap transaction, 100 clients", "w5-", kAnyNumber, run_compare_and_swap},
    {"W6", "watch: events to very many watchers", "w6-", kAnyNumber, run_watch_fan_out},
    {"W7", "watch: from put to event", "w7-", kAnyNumber, run_watch_latency},
    {"W8", "watch: puts while a watcher catches up", "w8-", 3, run_watch_catch_up},
    {"W9", "lease grant and a key, 100 clients", "w9-", kAnyNumber, run_lease_grant},
    {"W10", "leases kept alive", "w10-", 2, run_lease_keep_alive},
    {"W11", "leases that expire together", "w11-", 1, run_lease_expiry},
    {"W15", "failover of three members, by kill -9 and SIGSTOP", "w15-", 2, run_failover, 3},
    {"W16", "semaphore: permits handed over", "w16-", 3, run_semaphore},
    {"W17", "registry: from a change to all directories", "w17-", 3, run_registry},
    {"W18", "start after kill -9, and memory (W19)", "w18-", 2, run_restart},
    {"W20", "three members: puts and ranges", "w20-", kAnyNumber, run_three_members,
     kChosenMembers},
    {"W22", "over TLS: puts and ranges", "w22-", kAnyNumber, run_over_tls},
    {"W23", "with authentication: puts and ranges", "w23-", kAnyNumber, run_with_authentication},
    {"W24", "memory for idle connections with a watch each", "w24-", 1, run_idle_watches},
    {"W25", "one client's costly requests, beside another's", "w25-", 1, run_costly_requests, 3},
    {"W26", "election: the time without a leader", "w26-", 2, run_election},
    {"W27", "rollout: admissions, status, waiting for a window", "w27-", 1, run_rollout},
    {"W28", "catalog: from a change to the blocking queries", "w28-", 2, run_catalog},
    {"W29", "xDS: from a change to its last subscriber", "w29-", 2, run_xds_bridge},
    {"W30", "recipes and bridges at ten times their usual size", "w30-", 1, run_large_sizes},
    {"W31", "locks through the library and the command", "w31-", 1, run_locks, 1, true},
    {"W32", "three members: locks through the library", "w31-", 1, run_locks, kChosenMembers, true},
    {"W33", "three zones: locks through the library", "w31-", 1, run_locks_in_zones, 1, true},
    {"W34", "console and status on a large store", "w34-", 1, run_console},
    {"W35", "locks through the Python package", "w31-", 1, run_python_locks, 1, true},
    {"W36", "the task queue through the library", "w36-", 1, run_tasks, 1, true},
};

}  // namespace

std::span<const Workload> all_workloads() {
  return kWorkloads;
}

const Workload* find_workload(std::string_view id) {
  if (id == "W19") id = "W18";
  for (const Workload& workload : kWorkloads) {
    if (id == workload.id) return &workload;
  }
  return nullptr;
}

void add_usage(Row& row, const Usage& usage, double operations, const char* operation) {
  const std::string per = std::string("µs/") + operation;
  if (operations > 0) {
    row.metrics.push_back(
        {kServerCpu, per, usage.server_cpu_seconds * 1e6 / operations, Better::lower});
    row.metrics.push_back({"client CPU", per, usage.client_cpu_seconds * 1e6 / operations,
                           Better::lower, /*is_context=*/true});
  }
  row.metrics.push_back({"others' CPU", "% of a core",
                         100 * usage.others_cpu_seconds / usage.seconds, Better::lower,
                         /*is_context=*/true});
}

}  // namespace conclave::bench
