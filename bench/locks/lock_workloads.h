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
inline constexpr char kTimesRelease[] = "times the last release";
inline constexpr char kShareOfLimit[] = "share of the limit";
// Of the ratio to the peer, and of that to the release; see Ratio::spread.
inline constexpr char kSpread[] = "spread";
inline constexpr char kReleaseSpread[] = "spread against the release";
inline constexpr double kSpreadMax = 0.2;
// These compare a turn beside many holders with a turn beside few.
inline constexpr char kTimeGrowth[] = "growth of p50";
inline constexpr char kCpuGrowth[] = "growth of client CPU";

// A row has lost against the last release if the pairs of runs that are more than a tenth slower
// outnumber the other pairs by this many.
inline constexpr int kPairsOfALoss = 11;
inline constexpr char kEvidenceOfLoss[] = "evidence of a loss";

// W31 on one server, W32 on three members.
Result<std::vector<Row>> run_locks(Rig& rig);

// W33 starts three members of its own, with a distant network and a slow disk.
Result<std::vector<Row>> run_locks_in_zones(Rig& rig);

// W35: the Python package, beside kazoo on ZooKeeper.
Result<std::vector<Row>> run_python_locks(Rig& rig);

// The rows of W31 that run the command.
Result<Row> measure_lock_command(Rig& rig);
Result<Row> measure_idle_waiters(Rig& rig);

}  // namespace conclave::bench
