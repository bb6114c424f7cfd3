// W31, W32 and W35: locks and semaphores through the library and the Python package, beside each
// peer with its usual client.
#include "conclave/bench/locks/lock_workloads.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/bench/leadership.h"
#include "conclave/bench/load/checked_floods.h"
#include "conclave/bench/locks/load_run.h"
#include "conclave/bench/locks/lock_rows.h"
#include "conclave/bench/locks/zookeeper.h"

#include "tests/support/http_connection.h"

namespace conclave::bench {
namespace {

using Rounds = std::vector<std::string>;

constexpr char kKazoo[] = "kazoo on ZooKeeper";
constexpr LockRow::Group kGroupsInOrder[] = {
    LockRow::Group::contended, LockRow::Group::beside_holders, LockRow::Group::new_names};

// Completes `system` with the addresses of the rig's cluster.
Result<LockSystem> on_cluster_of(Rig& rig, LockSystem system) {
  const Result<Leader> leader = wait_for_leader(rig, std::chrono::seconds(60));
  if (!leader) return leader.error();
  ServerCluster& servers = rig.servers();
  for (std::size_t i = 0; i < servers.size(); ++i) {
    system.ports.push_back(servers[(leader->member + i) % servers.size()].port());
  }
  system.servers = servers.pids();
  return system;
}

// Adds the rate at which the leader commits the puts of one client, one after the other.
Result<void> measure_puts(Rig& rig, LibraryRuns& runs) {
  const Result<Leader> leader = wait_for_leader(rig, std::chrono::seconds(60));
  if (!leader) return leader.error();
  rig.aim_at(leader->member);
  const Result<Row> row =
      flood_of_puts(rig, plan_of(1, 1, rig.parameter("w31-puts")), /*keys=*/1, "the limit", "");
  if (!row) return row.error();
  runs.puts_per_second.push_back(std::ranges::find(row->metrics, kRate, &Metric::name)->value);
  return {};
}

// A cluster beside the workload's own, with as many members.
struct OtherCluster {
  OtherCluster(const ServerProgram& program, Rig& beside)
      : servers(program, beside.peers().data_dir, beside.servers().size()),
        rig(servers, beside.parameters()) {}

  Result<void> start() {
    servers.launch();
    return rig.wait_until_serving(std::chrono::seconds(60));
  }

  ServerCluster servers;
  Rig rig;
};

class LockComparison {
 public:
  explicit LockComparison(Rig& rig)
      : rig_(rig),
        peers_(rig.peers()),
        is_single_(rig.servers().size() == 1),
        runs_(rig.parameter("w31-runs")),
        plan_(lock_rows(rig.parameters(), peers_.lock_rows)) {
    std::erase_if(plan_, [&](const LockRow& row) {
      return row.group == LockRow::Group::aged && !is_single_;
    });
  }

  Result<void> measure_all() {
    Result<void> measured = measure_conclaved();
    if (measured && peers_.etcd) measured = measure_etcd(peers_.etcd.value());
    if (measured && peers_.etcd) measured = measure_zookeeper();
    return measured;
  }

  std::vector<Row> rows() const {
    std::vector<Row> rows{limit_row("limit", "conclaved", figures_.on_conclaved),
                          limit_row("etcd-limit", "etcd", figures_.on_etcd)};
    for (const LockRow& row : plan_) rows.push_back(row_of(row, figures_));
    rows.push_back(
        {"tries", std::to_string(rig_.parameter("w31-tries")) + " simultaneous tries, all admitted",
         tries_});
    std::erase_if(rows, [](const Row& row) { return row.metrics.empty(); });
    for (Row& row : rows) {
      row.id.insert(0, is_single_ ? "W31/" : "W32/");
      if (!is_single_) row.title.insert(0, "3 members, ");
    }
    return rows;
  }

  Result<std::vector<Row>> compare_python() {
    const Result<LockSystem> system = on_cluster_of(rig_, python("the package", "conclave"));
    if (!system) return system.error();
    const Rounds rounds{"lock:1", "lock:4", "first:1"};
    LockRuns package;
    LockRuns kazoo;
    Result<void> measured = measure(*system, rounds, runs_, package);
    if (measured && peers_.etcd) measured = measure_kazoo(rounds, kazoo);
    if (!measured) return measured.error();
    std::vector<Row> rows{{"W35/lock-1", "Python: acquire and release", {}},
                          {"W35/lock-4", "Python: turns of 4 threads", {}},
                          {"W35/first", "Python: from connect() to the first lock", {}}};
    for (std::size_t i = 0; i < rows.size(); ++i) {
      const RoundFigures& ours = *median_run(package, rounds[i]);
      add_figures(rows[i], "", ours);
      const RoundFigures* peer = add_peer(rows[i], kKazoo, kazoo, rounds[i]);
      if (peer != nullptr && rounds[i].starts_with("lock")) {
        rows[i].metrics.push_back({kTimesKazoo, "", ours.rate / peer->rate});
      }
    }
    return rows;
  }

 private:
  std::filesystem::path kazoo_home() const { return peers_.peers_dir / "../share/kazoo"; }

  LockSystem python(const char* name, const char* client) const {
    return {name,
            {"/usr/bin/env", "PYTHONPATH=" + kazoo_home().string(), "python3", "-B",
             peers_.bin_dir / "lock-load.py", client},
            {},
            {}};
  }

  Result<void> measure_kazoo(const Rounds& rounds, LockRuns& figures) {
    const std::filesystem::path home = peers_.peers_dir / "../share/zookeeper";
    if (!std::filesystem::exists(home) || !std::filesystem::exists(kazoo_home())) return {};
    const ZooKeeperCluster servers(home, peers_.data_dir, 1);
    const Result<std::vector<std::uint16_t>> ports = servers.wait_for_ports();
    if (!ports) return ports.error();
    LockSystem system = python(kKazoo, "kazoo");
    system.ports = *ports;
    system.servers = servers.pids();
    const auto warm_up = static_cast<std::size_t>(1000 * rig_.parameter("w31-java-seconds") /
                                                  rig_.parameter("w31-run-ms"));
    return measure(system, rounds, runs_, figures, Rounds(warm_up, "lock:1"));
  }

  LockSystem library(const char* name) const {
    return {name, {peers_.bin_dir / "lock-load"}, {}, {}};
  }

  // The release has locks of its own, so that neither meets the other's deleted keys on etcd.
  LockSystem release(const char* name) const {
    return {name, {peers_.release_dir / "lock-load"}, {}, {}, "last"};
  }

  // The rounds that the chosen rows of this group need, if `is_wanted` accepts the row.
  template <class IsWanted>
  Rounds rounds_of(LockRow::Group group, IsWanted is_wanted) const {
    Rounds rounds;
    for (const LockRow& row : plan_) {
      if (row.group != group || !is_wanted(row)) continue;
      for (const std::string& round : {row.base_round, row.round}) {
        if (!round.empty() && std::ranges::count(rounds, round) == 0) rounds.push_back(round);
      }
    }
    return rounds;
  }

  // Runs the rounds `runs` times in one process. The `ignored` rounds come first.
  Result<void> measure(const LockSystem& system, const Rounds& rounds, std::int64_t runs,
                       LockRuns& figures, Rounds ignored = {}) {
    if (rounds.empty()) return {};
    const auto first = std::ssize(ignored);
    Rounds all = std::move(ignored);
    for (std::int64_t run = 0; run < runs; ++run) {
      all.insert(all.end(), rounds.begin(), rounds.end());
    }
    const auto made = LoadRun(system, all, rig_.parameter("w31-run-ms")).finish();
    if (!made) return made.error();
    if (made->size() != all.size()) return failure(system.name + " has not printed each round");
    for (auto run = made->begin() + first; run != made->end(); ++run) {
      figures[run->round].push_back(*run);
    }
    return {};
  }

  // Measures our library and the release's in turns, until each round has w31-runs pairs of runs.
  // A round that seems slower than the release's gets further pairs.
  Result<void> measure_pairs(Rig& rig, const LockSystem& ours,
                             const std::optional<LockSystem>& former, LockRow::Group group,
                             Rounds rounds, LibraryRuns& runs) {
    // A process takes long to admit its idle holders, so it then makes several runs.
    const std::int64_t runs_each = group == LockRow::Group::beside_holders ? runs_ : 1;
    for (std::int64_t turn = 0; !rounds.empty(); ++turn) {
      const bool is_first = turn % 2 == 0;
      Result<void> measured = measure_puts(rig, runs);
      if (measured && is_first) measured = measure(ours, rounds, runs_each, runs.ours);
      if (measured && former) measured = measure(*former, rounds, runs_each, runs.release);
      if (measured && !is_first) measured = measure(ours, rounds, runs_each, runs.ours);
      if (!measured) return measured;
      if ((turn + 1) * runs_each < runs_) continue;
      std::erase_if(rounds, [&](const auto& round) { return !needs_another_pair(runs, round); });
    }
    return {};
  }

  // `of_release` has the servers that the release's library talks to, if there is a release.
  Result<void> measure_library(Rig& rig, Rig* of_release, bool on_etcd) {
    const Result<LockSystem> ours =
        on_cluster_of(rig, library(on_etcd ? "the library on etcd" : "the library"));
    if (!ours) return ours.error();
    std::optional<LockSystem> former;
    if (of_release != nullptr) {
      const Result<LockSystem> system = on_cluster_of(*of_release, release("the last release"));
      if (!system) return system.error();
      former = *system;
    }
    for (const LockRow::Group group : kGroupsInOrder) {
      Result<void> measured = measure_pairs(
          rig, *ours, former, group,
          rounds_of(group, [&](const LockRow& row) { return row.on_etcd == on_etcd; }),
          on_etcd ? figures_.on_etcd : figures_.on_conclaved);
      if (!measured) return measured;
    }
    return {};
  }

  Result<void> measure_conclaved() {
    std::optional<OtherCluster> former;
    if (!peers_.release_dir.empty()) {
      former.emplace(ServerProgram{"the last release", peers_.release_dir / "conclaved", {}}, rig_);
      if (Result<void> started = former->start(); !started) return started;
    }
    Result<void> measured = measure_library(rig_, former ? &former->rig : nullptr, false);
    return measured && is_chosen(peers_.lock_rows, "tries") ? measure_tries() : measured;
  }

  Result<void> measure_etcd(const ServerProgram& program) {
    OtherCluster etcd(program, rig_);
    Result<void> measured = etcd.start();
    Rig* const of_release = peers_.release_dir.empty() ? nullptr : &etcd.rig;
    if (measured) measured = measure_library(etcd.rig, of_release, /*on_etcd=*/true);
    const std::filesystem::path twin = peers_.peers_dir / "lock-load-go";
    if (!measured || !std::filesystem::exists(twin)) return measured;
    const Result<LockSystem> go = on_cluster_of(etcd.rig, {kGoOnEtcd, {twin}, {}, {}, "go"});
    if (!go) return go.error();
    const auto has_go = [](const LockRow& row) { return row.has_go; };
    for (const LockRow::Group group : kGroupsInOrder) {
      if (measured) measured = measure(*go, rounds_of(group, has_go), runs_, figures_.go);
    }
    const bool ages = measured && !rounds_of(LockRow::Group::aged, has_go).empty();
    return ages ? measure_aged(etcd.rig, *go) : measured;
  }

  // The program fails if a try is refused.
  Result<void> measure_tries() {
    const Result<LockSystem> system = on_cluster_of(rig_, library("the library"));
    if (!system) return system.error();
    const auto transactions = [&] {
      return test::metric_at(system->ports.front(),
                             R"(grpc_server_handled_total{grpc_code="OK",grpc_method="Txn",)"
                             R"(grpc_service="etcdserverpb.KV",grpc_type="unary"})");
    };
    const double before = transactions();
    if (before < 0) return failure("the server's metrics count no transactions");
    const std::int64_t tries = rig_.parameter("w31-tries");
    const auto runs = LoadRun(*system, {"tries:" + std::to_string(tries)}, 1).finish();
    if (!runs) return runs.error();
    tries_ = {{kRate, "1/s", runs->at(0).rate},
              {"transactions", "for each", (transactions() - before) / static_cast<double>(tries),
               Better::lower}};
    return {};
  }

  // etcd keeps each deleted key in its index until a compaction.
  Result<void> measure_aged(Rig& etcd, const LockSystem& go) {
    const Result<LockSystem> ours = on_cluster_of(etcd, library("the library on etcd"));
    if (!ours) return ours.error();
    const Rounds age{"age:" + std::to_string(rig_.parameter("w31-aged-by"))};
    LoadRun both[] = {{*ours, age, 1}, {go, age, 1}};
    for (LoadRun& run : both) {
      if (const auto aged = run.finish(); !aged) return aged.error();
    }
    for (const auto& [system, figures] :
         {std::pair(&*ours, &figures_.on_etcd.ours), std::pair(&go, &figures_.go)}) {
      LockRuns aged;
      Result<void> measured = measure(*system, {"lock:1"}, runs_, aged);
      if (!measured) return measured;
      (*figures)[kAgedRound] = aged.at("lock:1");
    }
    return measure_puts(etcd, figures_.on_etcd);
  }

  Result<void> measure_zookeeper() {
    const auto has_curator = [](const LockRow& row) { return row.has_curator; };
    const std::filesystem::path home = peers_.peers_dir / "../share/zookeeper";
    if (!std::filesystem::exists(home / "LockLoad.class")) return {};
    const ZooKeeperCluster servers(home, peers_.data_dir, rig_.servers().size());
    const Result<std::vector<std::uint16_t>> ports = servers.wait_for_ports();
    if (!ports) return ports.error();
    Rounds warm_up;
    const std::int64_t rounds =
        1000 * rig_.parameter("w31-java-seconds") / rig_.parameter("w31-run-ms");
    warm_up.reserve(static_cast<std::size_t>(rounds));
    for (std::int64_t i = 0; i < rounds; ++i) {
      warm_up.emplace_back(i % 4 == 3 ? "semaphore:4:2" : i % 4 == 0 ? "lock:1" : "lock:3");
    }
    const LockSystem curator{kCurator, java_command(home, "LockLoad"), *ports, servers.pids()};
    Rounds all = rounds_of(LockRow::Group::contended, has_curator);
    const Rounds beside_holders = rounds_of(LockRow::Group::beside_holders, has_curator);
    all.insert(all.end(), beside_holders.begin(), beside_holders.end());
    Result<void> measured = measure(curator, all, runs_, figures_.curator, warm_up);
    // These come last, because ZooKeeper removes the names' nodes in the background.
    const Rounds names = rounds_of(LockRow::Group::new_names, has_curator);
    if (!measured || names.empty()) return measured;
    return measure(curator, names, runs_, figures_.curator,
                   Rounds(all.empty() ? warm_up.size() : warm_up.size() / 2, names.front()));
  }

  Rig& rig_;
  const Peers& peers_;
  const bool is_single_;
  const std::int64_t runs_;
  std::vector<LockRow> plan_;
  LockFigures figures_;
  std::vector<Metric> tries_;
};

}  // namespace

Result<std::vector<Row>> run_python_locks(Rig& rig) {
  return LockComparison(rig).compare_python();
}

Result<std::vector<Row>> run_locks(Rig& rig) {
  for (const char* program : {"lock-load", "conclave"}) {
    const std::filesystem::path path = rig.peers().bin_dir / program;
    if (!std::filesystem::exists(path)) return failure("there is no " + path.string());
  }
  LockComparison comparison(rig);
  if (Result<void> measured = comparison.measure_all(); !measured) return measured.error();
  std::vector<Row> rows = comparison.rows();
  if (rig.servers().size() > 1) return rows;
  for (const auto& [name, measure] :
       {std::pair("command", &measure_lock_command), {"idle", &measure_idle_waiters}}) {
    if (!is_chosen(rig.peers().lock_rows, name)) continue;
    Result<Row> row = measure(rig);
    if (!row) return row.error();
    rows.push_back(*std::move(row));
  }
  return rows;
}

}  // namespace conclave::bench
