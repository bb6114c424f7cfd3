// W31: `conclave lock` as a process: how long one takes, and what many that wait cost the store.
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "conclave/bench/locks/lock_workloads.h"

namespace conclave::bench {
namespace {

std::vector<std::string> lock_command(Rig& rig, const std::string& program, const char* name) {
  return {program, "--endpoints=127.0.0.1:" + std::to_string(rig.server().port()),
          "lock",  name,
          "--",    "true"};
}

// Adds the milliseconds from the start of the process to its end.
Result<void> time_lock_command(Rig& rig, const std::string& program,
                               std::vector<double>& times_ms) {
  const test::TempDir folder;
  const TimePoint began = Clock::now();
  test::Process process(lock_command(rig, program, "command"), folder.path() / "output");
  const int status = process.wait();
  times_ms.push_back(std::chrono::duration<double, std::milli>(Clock::now() - began).count());
  if (status != 0) return failure(program + " lock has failed: " + process.output());
  return {};
}

}  // namespace

Result<Row> measure_lock_command(Rig& rig) {
  const Peers& peers = rig.peers();
  const std::string etcdctl = peers.peers_dir / "etcdctl-3.7";
  const bool compares = peers.etcd && std::filesystem::exists(etcdctl);
  std::vector<double> ours_ms;
  std::vector<double> theirs_ms;
  for (std::int64_t run = 0; run < rig.parameter("w31-commands") && !is_interrupted(); ++run) {
    Result<void> timed = time_lock_command(rig, peers.bin_dir / "conclave", ours_ms);
    if (timed && compares) timed = time_lock_command(rig, etcdctl, theirs_ms);
    if (!timed) return timed.error();
  }
  const double ours = percentile_of(ours_ms, 0.5);
  Row row{"W31/command", "conclave lock x -- true", {{kMedian, "ms", ours, Better::lower}}};
  if (!compares) {
    row.title += " (left out: etcdctl)";
    return row;
  }
  const double theirs = percentile_of(theirs_ms, 0.5);
  row.metrics.push_back({"etcdctl: p50", "ms", theirs, Better::lower, /*is_context=*/true});
  row.metrics.push_back({kTimesEtcdctl, "", theirs / ours});
  return row;
}

Result<Row> measure_idle_waiters(Rig& rig) {
  constexpr std::int64_t kStartedAtOnce = 10;
  const std::int64_t waiters = rig.parameter("w31-idle-waiters");
  const test::TempDir folder;
  std::vector<std::unique_ptr<test::Process>> processes;
  for (std::int64_t started = 1; started <= waiters + 1; ++started) {
    auto command = lock_command(rig, rig.peers().bin_dir / "conclave", "idle");
    // Without a command, the first one holds the lock until it is killed.
    if (started == 1) command.resize(command.size() - 2);
    processes.push_back(std::make_unique<test::Process>(command, folder.path() / "output"));
    if (started % kStartedAtOnce != 1 && started != waiters + 1) continue;
    const bool all_queue = test::wait_until([&] {
      const Result<std::int64_t> keys = rig.count("idle/");
      return is_interrupted() || (keys && *keys == started);
    });
    if (!all_queue || is_interrupted()) return failure("W31: not all waiters are in the queue");
  }
  const std::chrono::milliseconds length(rig.parameter("w31-idle-ms"));
  std::this_thread::sleep_for(length / 2);
  const UsageMeter meter(rig.servers().pids());
  std::this_thread::sleep_for(length);
  const Usage usage = meter.stop();
  const Result<std::int64_t> keys = rig.count("idle/");
  if (!keys || *keys != waiters + 1) return failure("W31: an idle waiter has left the queue");
  const double percent = 100 * usage.server_cpu_seconds / usage.seconds;
  return Row{"W31/idle",
             std::to_string(waiters) + " of conclave lock wait",
             {{kServerCpu, "% of a core", percent, Better::lower}}};
}

}  // namespace conclave::bench
