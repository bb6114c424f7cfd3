#include "conclave/bench/report/floors.h"

#include <string_view>

#include "conclave/bench/locks/lock_workloads.h"
#include "conclave/bench/report/statistics.h"
#include "conclave/bench/tasks/task_workload.h"
#include "conclave/bench/workload.h"

namespace conclave::bench {
namespace {

using enum Floor::Kind;

constexpr double kHalf = 2;  // half the processor time counts as two times better
constexpr double kSixTenths = 1 / 0.6;

constexpr Floor kFloors[] = {
    {"W1", kRate, times_better, 1.3},
    {"W1", kServerCpu, times_better, kHalf},
    {"W2/100", kRate, times_better, 3},
    {"W2/100", kServerCpu, times_better, 5},
    {"W2/1000", kRate, times_better, 1.5},
    {"W2/1000", kServerCpu, times_better, kSixTenths},
    {"W3/lin", kServerCpu, times_better, kHalf},
    {"W4/lin", kRate, times_better, 3.5},
    {"W4/lin", kServerCpu, times_better, 6},
    {"W4/prefix", kRate, times_better, 3.5},
    {"W5/wide", kRate, times_better, 4},
    {"W5/wide", kServerCpu, times_better, 5},
    {"W5/hot", kRate, times_better, 4},
    {"W5/hot", kServerCpu, times_better, 5},
    {"W6/flood", "events per CPU second", times_better, 8},
    {"W8", "times slower", ours_at_most, 2},
    {"W9", kServerCpu, times_better, kHalf},
    {"W10/few", "lost", ours_at_most, 0},
    {"W10/many", "lost", ours_at_most, 0},
    {"W11", "overdue", times_better, 10},
    {"W15/kill", kMedian, times_better, 4},
    {"W16/190", kRate, times_better, 2.5},
    {"W16/190", kServerCpu, times_better, kHalf},
    {"W17", kTail, ours_at_most, 100'000},
    {"W17", "dead shown", ours_at_most, 100},
    {"W17", "p99 afterwards", ours_at_most, 100'000},
    {"W18", "to first read", ours_at_most, 2},
    {"W19", "resident", times_better, 2},
    {"W20/1", kRate, times_better, 2},
    {"W20/1", kServerCpu, times_better, kHalf},
    {"W20/100", kRate, times_better, 1.3},
    {"W24", "resident", ours_at_most, 95},  // MiB, which is 100 MB
    {"W25/", "growth", ours_at_most, 512},
    {"W25/", "worst read", ours_at_most, 100},
    {"W25/", "elections", ours_at_most, 0},
    {"W26/hand-over", "worst", ours_at_most, 50},
    {"W26/check", "worst", ours_at_most, (200 + 500) * 2 + 100},  // (interval + time-out) × fall
    {"W26/kill", "worst", ours_at_most, 2'000 + 100},             // the TTL
    {"W27/many", "request growth", ours_at_most, 1.2},
    {"W27/many", "status", ours_at_most, 1'000},
    {"W27/guarded-many", "request growth", ours_at_most, 1.2},
    {"W27/guarded-many", "status", ours_at_most, 1'000},
    {"W27/window", kServerCpu, ours_at_most, 2},
    {"W28", kTail, ours_at_most, 100'000},
    {"W28", "cost growth", ours_at_most, 1.5},
    {"W28", "watches", ours_at_most, 1},
    {"W29/", kTail, ours_at_most, 100'000},
    {"W29/", "times the CPU", ours_at_most, 1.5},
    {"W29/", "watches", ours_at_most, 1},
    {"W29/large", "ended streams", ours_at_most, 0},
    {"W31/names", kTimesBetterPeer, ours_at_least, 3},
    {"W31/busy", "share of the rate", ours_at_least, 0.8},
    {"W31/zones", "share of the rate", ours_at_least, 0.5},
    {"W31/ids", "share of the rate", ours_at_least, 0.5},
    {"W31/durable", "share of the rate", ours_at_least, 0.5},
    {"W31/permits", kTimesCurator, ours_at_least, 8},
    {"W31/clients", kTimesCurator, ours_at_least, 6},
    {"W31/", kSpread, ours_at_most, kSpreadMax},
    {"W31/", kTimeGrowth, ours_at_most, 3},
    {"W31/", kCpuGrowth, ours_at_most, 3},
    {"W31/", kEvidenceOfLoss, ours_at_most, kPairsOfALoss - 1, /*is_binding=*/true},
    {"W31/tries", "transactions", ours_at_most, 6},
    {"W31/", kTimesBetterPeer, ours_at_least, 2},
    {"W31/lock-1", kLessCpuThanGo, ours_at_least, kHalf},
    {"W31/etcd-2", kTimesGo, ours_at_least, 25},  // the first floor that fits counts
    {"W31/", kTimesGo, ours_at_least, 1},
    {"W31/", kTimesCurator, ours_at_least, 1.4},
    {"W31/command", kTimesEtcdctl, ours_at_least, 1},
    {"W31/idle", kServerCpu, ours_at_most, 3},
    {"W32/names", kTimesBetterPeer, ours_at_least, 3},
    {"W32/busy", "share of the rate", ours_at_least, 0.8},
    {"W32/permits", kTimesCurator, ours_at_least, 8},
    {"W32/clients", kTimesCurator, ours_at_least, 6},
    {"W32/", kSpread, ours_at_most, kSpreadMax},
    {"W32/", kTimeGrowth, ours_at_most, 3},
    {"W32/", kCpuGrowth, ours_at_most, 3},
    {"W32/", kEvidenceOfLoss, ours_at_most, kPairsOfALoss - 1, /*is_binding=*/true},
    {"W32/tries", "transactions", ours_at_most, 6},
    {"W32/", kTimesBetterPeer, ours_at_least, 2},
    {"W32/lock-1", kLessCpuThanGo, ours_at_least, kHalf},
    {"W32/etcd-2", kTimesGo, ours_at_least, 12},
    {"W32/", kTimesGo, ours_at_least, 1},
    {"W32/", kTimesCurator, ours_at_least, 1.6},
    {"W33/", kSpread, ours_at_most, kSpreadMax},
    {"W33/", kEvidenceOfLoss, ours_at_most, kPairsOfALoss - 1, /*is_binding=*/true},
    {"W33/put", kShareOfLimit, ours_at_least, 0.9},
    {"W33/put-follower", kShareOfLimit, ours_at_least, 0.9},
    {"W33/read", kShareOfLimit, ours_at_least, 0.9},
    {"W33/read-follower", kShareOfLimit, ours_at_least, 0.9},
    {"W33/lock-1", kShareOfLimit, ours_at_least, 0.9},
    {"W33/lock-1-follower", kShareOfLimit, ours_at_least, 0.9},
    {"W33/lock-2", kShareOfLimit, ours_at_least, 0.9},
    {"W33/lock-2-follower", kShareOfLimit, ours_at_least, 0.9},
    {"W33/lock-16", kShareOfLimit, ours_at_least, 0.9},
    {"W33/lock-1-follower", kTimesBetterPeer, ours_at_least, 1.7},
    {"W33/lock-2", kTimesBetterPeer, ours_at_least, 1.7},
    {"W33/lock-2-follower", kTimesBetterPeer, ours_at_least, 1.9},
    {"W33/lock-16", kTimesBetterPeer, ours_at_least, 1.7},
    {"W33/write-1", kTimesBetterPeer, ours_at_least, 1.7},
    {"W33/write-2", kTimesBetterPeer, ours_at_least, 2.8},
    {"W33/write-16", kTimesBetterPeer, ours_at_least, 2.8},
    {"W33/names", kTimesBetterPeer, ours_at_least, 3.5},
    {"W33/names-follower", kTimesBetterPeer, ours_at_least, 3},
    {"W33/", kTimesBetterPeer, ours_at_least, 1.5},
    {"W33/", kTimesCurator, ours_at_least, 8},
    {"W33/read-follower", kTimesGo, ours_at_least, 1.8},
    {"W33/etcd-names", kTimesGo, ours_at_least, 1.3},
    {"W33/", kTimesGo, ours_at_least, 1},
    {"W34", "slowest page", ours_at_most, 1'000},
    {"W34", "slowest change", ours_at_most, 250},
    {"W34", "CPU at rest", ours_at_most, 5},
    {"W34", "status", ours_at_most, 1'000},
    {"W35/lock-1", kTimesKazoo, ours_at_least, 1.5},
    {"W35/first", kMedian, ours_at_most, 100'000},
    {"W36/threads", kTimesCurator, ours_at_least, 2},
    {"W36/threads", kTimesRiver, ours_at_least, 0.7},
    {"W36/grouped", kTimesCurator, ours_at_least, 2},
    {"W36/grouped", kTimesRiver, ours_at_least, 0.7},
    {"W36/work", kTimesCurator, ours_at_least, 1},
    {"W36/etcd-work", kTimesGo, ours_at_least, 20},
    {"W36/workers", kShareOfPlainRate, ours_at_least, 0.7},
    {"W36/etcd-workers", kShareOfPlainRate, ours_at_least, 0.7},
    {"W36/", kShareOfPlainRate, ours_at_least, 0.8},
    {"W36/", kSlowestShare, ours_at_least, 0.5},
    {"W36/", kMemoryGrowth, ours_at_most, 1.2},
    {"W36/", kTrafficGrowth, ours_at_most, 1.2},
};

}  // namespace

std::span<const Floor> all_floors() {
  return kFloors;
}

const Floor* find_floor(const std::string& row, const std::string& metric) {
  for (const Floor& floor : kFloors) {
    const std::string_view name = floor.row;
    const bool is_of_row = name.ends_with('/') ? row.starts_with(name) : row == name;
    if (is_of_row && metric == floor.metric) return &floor;
  }
  return nullptr;
}

Verdict judge(const Floor& floor, double ours, double ratio) {
  if (floor.kind == ours_at_most) return ours <= floor.bound ? Verdict::met : Verdict::missed;
  if (floor.kind == ours_at_least) return ours >= floor.bound ? Verdict::met : Verdict::missed;
  if (ratio <= 0) return Verdict::none;
  return ratio >= floor.bound ? Verdict::met : Verdict::missed;
}

std::string text_of(const Floor& floor) {
  if (floor.kind == ours_at_most) return "<= " + readable(floor.bound);
  return ">= " + readable(floor.bound) + "x";
}

}  // namespace conclave::bench
