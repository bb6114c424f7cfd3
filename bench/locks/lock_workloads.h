#pragma once

#include <vector>

#include "conclave/bench/workload.h"

namespace conclave::bench {

// These workloads start their peers themselves, so the ratios are metrics of their rows.
inline constexpr char kTimesBetterPeer[] = "times the better peer";
inline constexpr char kTimesGo[] = "times Go";
inline constexpr char kTimesCurator[] = "times Curator";
inline constexpr char kTimesKazoo[] = "times kazoo";
inline constexpr char kLessCpuThanGo[] = "times less client CPU than Go";
inline constexpr char kTimesEtcdctl[] = "times as fast as etcdctl";

// W31 on one server, W32 on three members.
Result<std::vector<Row>> run_locks(Rig& rig);

// W35: the Python package, beside kazoo on ZooKeeper.
Result<std::vector<Row>> run_python_locks(Rig& rig);

// The rows of W31 that run the command.
Result<Row> measure_lock_command(Rig& rig);
Result<Row> measure_idle_waiters(Rig& rig);

}  // namespace conclave::bench
