#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/bench/machine.h"
#include "conclave/bench/report/statistics.h"
#include "conclave/bench/rig.h"

namespace conclave::bench {

// Names that floors refer to and most rows have.
inline constexpr char kRate[] = "rate";
inline constexpr char kMedian[] = "p50";
inline constexpr char kTail[] = "p99";
inline constexpr char kServerCpu[] = "server CPU";

struct Metric {
  std::string name;
  std::string unit;
  double value = 0;
  Better better = Better::higher;
  // This metric describes the conditions of the run, and is not compared between servers.
  bool is_context = false;
};

// The metrics of one variant of a workload, from one run on one server: a line of the table.
struct Row {
  std::string id;  // "W4/lin"
  std::string title;
  std::vector<Metric> metrics;
};

// As Workload::members: the parameter `members` has the number.
inline constexpr std::size_t kChosenMembers = 0;

struct Workload {
  const char* id;
  const char* title;
  const char* parameters;  // the prefix of their names
  int repetitions_max;     // limit for workloads that take long, unless --repetitions is given
  // Runs on a server that has just started with an empty store. Errors: a call failed, an answer is
  // wrong, or a count is not what the workload must give.
  Result<std::vector<Row>> (*run)(Rig& rig);
  std::size_t members = 1;    // of the cluster that it runs on
  bool starts_peers = false;  // itself, and so runs on our server alone
};

std::span<const Workload> all_workloads();
const Workload* find_workload(std::string_view id);

// Adds the metrics that every row has: processor time of servers, client and other processes.
void add_usage(Row& row, const Usage& usage, double operations, const char* operation);

Result<std::vector<Row>> run_put_one(Rig& rig);
Result<std::vector<Row>> run_put_many(Rig& rig);
Result<std::vector<Row>> run_range_one(Rig& rig);
Result<std::vector<Row>> run_range_many(Rig& rig);
Result<std::vector<Row>> run_compare_and_swap(Rig& rig);
Result<std::vector<Row>> run_watch_fan_out(Rig& rig);
Result<std::vector<Row>> run_watch_latency(Rig& rig);
Result<std::vector<Row>> run_watch_catch_up(Rig& rig);
Result<std::vector<Row>> run_lease_grant(Rig& rig);
Result<std::vector<Row>> run_lease_keep_alive(Rig& rig);
Result<std::vector<Row>> run_lease_expiry(Rig& rig);
Result<std::vector<Row>> run_failover(Rig& rig);
Result<std::vector<Row>> run_semaphore(Rig& rig);
Result<std::vector<Row>> run_registry(Rig& rig);
Result<std::vector<Row>> run_catalog(Rig& rig);
Result<std::vector<Row>> run_large_sizes(Rig& rig);
Result<std::vector<Row>> run_restart(Rig& rig);
Result<std::vector<Row>> run_three_members(Rig& rig);
Result<std::vector<Row>> run_over_tls(Rig& rig);
Result<std::vector<Row>> run_with_authentication(Rig& rig);
Result<std::vector<Row>> run_idle_watches(Rig& rig);
Result<std::vector<Row>> run_costly_requests(Rig& rig);

}  // namespace conclave::bench
