// W31 to W33, and W35: locks and semaphores through the library and the Python package, beside each
// peer with its usual client. All systems run at once, and take turns under load.
#include "conclave/bench/locks/lock_workloads.h"

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/text/format.h"
#include "conclave/bench/leadership.h"
#include "conclave/bench/load/checked_floods.h"
#include "conclave/bench/locks/load_run.h"
#include "conclave/bench/locks/lock_rows.h"
#include "conclave/bench/locks/zookeeper.h"
#include "conclave/bench/zones/relay.h"
#include "conclave/bench/zones/slow_disk.h"

#include "tests/support/http_connection.h"

namespace conclave::bench {
namespace {

constexpr char kKazoo[] = "kazoo on ZooKeeper";
constexpr LockRow::Group kGroupsInOrder[] = {
    LockRow::Group::contended, LockRow::Group::beside_holders, LockRow::Group::new_names};

Result<LockServers> servers_of(Rig& rig) {
  const Result<Leader> leader = wait_for_leader(rig, std::chrono::seconds(60));
  if (!leader) return leader.error();
  ServerCluster& members = rig.servers();
  LockServers servers{.ports = {}, .pids = members.pids()};
  for (std::size_t i = 0; i < members.size(); ++i) {
    servers.ports.push_back(members[(leader->member + i) % members.size()].port());
  }
  return servers;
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

// The network and the disks of W33.
struct Zones {
  explicit Zones(const Parameters& parameters)
      : relay(std::chrono::microseconds(parameters["w31-round-trip-us"])),
        disk(std::chrono::microseconds(parameters["w31-sync-us"])) {}

  // The data is in memory, since three members would otherwise wait for each other's real syncs.
  static constexpr char kDataDir[] = "/dev/shm";

  Relay relay;
  SlowDisk disk;
};

// A cluster beside the workload's own.
struct OtherCluster {
  OtherCluster(const ServerProgram& program, const std::filesystem::path& data_dir,
               std::size_t members, const Detour& detour, const Parameters& parameters)
      : servers(program, data_dir, members, detour), rig(servers, parameters) {}

  ServerCluster servers;
  Rig rig;
  std::uint16_t leader_port = 0;  // at the start
};

class LockComparison {
 public:
  // Without `zones`, the library uses the rig's cluster, and the peers get as many members.
  explicit LockComparison(Rig& rig, Zones* zones = nullptr)
      : rig_(rig),
        peers_(rig.peers()),
        zones_(zones),
        members_(zones != nullptr ? static_cast<std::size_t>(rig.parameter("members"))
                                  : rig.servers().size()),
        data_dir_(zones != nullptr ? Zones::kDataDir : peers_.data_dir),
        plan_(zones != nullptr ? zone_rows(peers_.lock_rows)
                               : lock_rows(rig.parameters(), peers_.lock_rows)) {
    std::erase_if(plan_, [&](const LockRow& row) {
      return row.group == LockRow::Group::aged && members_ > 1;
    });
    if (zones == nullptr) return;
    detour_ = [zones](std::uint16_t port) { return zones->relay.distant_port(port); };
    figures_.zones = {zones->relay.measure_round_trip_us(), measure_sync_us(data_dir_)};
  }

  Result<void> measure_all() {
    Result<void> measured = start_conclave();
    if (measured && peers_.etcd) measured = start_etcd(peers_.etcd.value());
    if (measured && peers_.etcd) measured = start_curator();
    for (const LockRow::Group group : kGroupsInOrder) {
      if (measured) measured = measure_group(group);
    }
    if (measured) measured = measure_aged();
    const bool tries = zones_ == nullptr && is_chosen(peers_.lock_rows, "tries");
    return measured && tries ? measure_tries() : measured;
  }

  std::vector<Row> rows() const {
    std::vector<Row> rows{limit_row("limit", "conclaved", figures_.on_conclaved),
                          limit_row("etcd-limit", "etcd", figures_.on_etcd)};
    if (const std::optional<ZoneDelays>& delays = figures_.zones) {
      rows.push_back({"delays",
                      "as measured",
                      {{"round trip", "µs", delays->round_trip_us, Better::lower, true},
                       {"sync", "µs", delays->sync_us, Better::lower, true}}});
    }
    for (const LockRow& row : plan_) rows.push_back(row_of(row, figures_));
    rows.push_back(
        {"tries", std::to_string(rig_.parameter("w31-tries")) + " simultaneous tries, all admitted",
         tries_});
    std::erase_if(rows, [](const Row& row) { return row.metrics.empty(); });
    for (Row& row : rows) {
      row.id.insert(0, zones_ != nullptr ? "W33/" : members_ == 1 ? "W31/" : "W32/");
      if (members_ == 1) continue;
      row.title.insert(0, formatted("{} {}, ", members_, zones_ != nullptr ? "zones" : "members"));
    }
    return rows;
  }

  Result<std::vector<Row>> compare_python() {
    LockRuns package;
    LockRuns kazoo;
    const Result<LockServers> servers = servers_of(rig_);
    if (!servers) return servers.error();
    add_client(package, python("the package", "conclave", *servers));
    if (peers_.etcd && std::filesystem::exists(zookeeper_home()) &&
        std::filesystem::exists(kazoo_home())) {
      const Result<LockServers> zookeeper = start_zookeeper();
      if (!zookeeper) return zookeeper.error();
      add_client(kazoo, python(kKazoo, "kazoo", *zookeeper));
      if (Result<void> warm = warm_up(kazoo, {"lock:1"}); !warm) return warm.error();
    }
    std::vector<Row> rows{{"W35/lock-1", "Python: acquire and release", {}},
                          {"W35/lock-4", "Python: turns of 4 threads", {}},
                          {"W35/first", "Python: from connect() to the first lock", {}}};
    for (auto row = rows.begin(); const std::string round : {"lock:1", "lock:4", "first:1"}) {
      const bool is_compared = round.starts_with("lock");
      for (std::int64_t turn = 0; turn < rig_.parameter("w31-runs") ||
                                  (turn < rig_.parameter("w31-runs-max") && is_compared &&
                                   is_unsettled(package, kazoo, round));
           ++turn) {
        if (Result<void> ran = run_turn(turn, round, {&package, &kazoo}); !ran) return ran.error();
      }
      add_figures(*row, "", *median_run(package, round));
      if (add_peer(*row, kKazoo, kazoo, round) != nullptr && is_compared) {
        add_ratio(*row, kTimesKazoo, kSpread, package, kazoo, round);
      }
      ++row;
    }
    return rows;
  }

 private:
  struct Client {
    Client(LockRuns& figures, LockSystem system, std::int64_t round_ms)
        : runs(&figures), process(std::move(system), round_ms) {}

    LockRuns* runs;
    LoadRun process;
  };

  std::filesystem::path kazoo_home() const { return peers_.peers_dir / "../share/kazoo"; }
  std::filesystem::path zookeeper_home() const { return peers_.peers_dir / "../share/zookeeper"; }

  LockSystem python(const char* name, const char* client, LockServers servers) const {
    return {name,
            {"/usr/bin/env", "PYTHONPATH=" + kazoo_home().string(), "python3", "-B",
             peers_.bin_dir / "lock-load.py", client},
            std::move(servers)};
  }

  void add_client(LockRuns& runs, LockSystem system) {
    if (zones_ != nullptr) {
      std::ranges::transform(system.servers.ports, std::back_inserter(system.servers.distant_ports),
                             detour_);
      system.servers.traffic = [zones = zones_] {
        return Traffic{static_cast<double>(zones->disk.syncs()),
                       static_cast<double>(zones->relay.messages())};
      };
    }
    clients_.try_emplace(&runs, runs, std::move(system), rig_.parameter("w31-run-ms"));
  }

  void add_library(LibraryRuns& runs, const char* name, const LockServers& servers) {
    add_client(runs.ours, {name, {peers_.bin_dir / "lock-load"}, servers, "load", true});
  }

  bool has_release() const { return !peers_.release_dir.empty(); }

  // The release has locks of its own, so that neither meets the other's deleted keys on etcd.
  void add_release(LibraryRuns& runs, const LockServers& servers) {
    add_client(runs.release,
               {"the last release", {peers_.release_dir / "lock-load"}, servers, "last", true});
  }

  Result<LockServers> start_cluster(const ServerProgram& program) {
    OtherCluster& cluster =
        clusters_.emplace_back(program, data_dir_, members_, detour_, rig_.parameters());
    cluster.servers.launch();
    const Result<void> serving = cluster.rig.wait_until_serving(std::chrono::seconds(60));
    if (!serving) return serving.error();
    Result<LockServers> servers = servers_of(cluster.rig);
    if (servers) cluster.leader_port = servers->ports.front();
    return servers;
  }

  // In zones, a row's name and its limit say where the Raft leader is.
  Result<void> check_leaders() {
    for (OtherCluster& cluster : clusters_) {
      const Result<LockServers> servers = servers_of(cluster.rig);
      if (!servers) return servers.error();
      if (servers->ports.front() != cluster.leader_port) {
        return failure(cluster.rig.server().name() + " has changed its Raft leader");
      }
    }
    return {};
  }

  Result<LockServers> start_zookeeper() {
    const ZooKeeperCluster& servers =
        zookeeper_.emplace(zookeeper_home(), data_dir_, members_, detour_);
    Result<std::vector<std::uint16_t>> ports = servers.wait_for_ports();
    if (!ports) return ports.error();
    return LockServers{*std::move(ports), servers.pids()};
  }

  Result<void> start_conclave() {
    const Result<LockServers> servers =
        zones_ != nullptr ? start_cluster(rig_.server().program()) : servers_of(rig_);
    if (!servers) return servers.error();
    add_library(figures_.on_conclaved, "the library", *servers);
    if (!has_release()) return {};
    const Result<LockServers> former =
        start_cluster({"the last release", peers_.release_dir / "conclaved", {}});
    if (!former) return former.error();
    add_release(figures_.on_conclaved, *former);
    return {};
  }

  Result<void> start_etcd(const ServerProgram& program) {
    const Result<LockServers> servers = start_cluster(program);
    if (!servers) return servers.error();
    etcd_ = &clusters_.back().rig;
    add_library(figures_.on_etcd, "the library on etcd", *servers);
    if (has_release()) add_release(figures_.on_etcd, *servers);
    const std::filesystem::path twin = peers_.peers_dir / "lock-load-go";
    if (std::filesystem::exists(twin)) add_client(figures_.go, {kGoOnEtcd, {twin}, *servers, "go"});
    return {};
  }

  Result<void> start_curator() {
    if (std::ranges::none_of(plan_, &LockRow::has_curator) ||
        !std::filesystem::exists(zookeeper_home() / "LockLoad.class")) {
      return {};
    }
    const Result<LockServers> servers = start_zookeeper();
    if (!servers) return servers.error();
    add_client(figures_.curator, {kCurator, java_command(zookeeper_home(), "LockLoad"), *servers});
    return warm_up(figures_.curator, {"names:64", "lock:1", "write:3", "semaphore:4:2"});
  }

  // Java is slow until it has compiled the code that it runs.
  Result<void> warm_up(const LockRuns& system, const std::vector<std::string>& rounds) {
    const auto runs = static_cast<std::size_t>(1000 * rig_.parameter("w31-java-seconds") /
                                               rig_.parameter("w31-run-ms"));
    for (std::size_t i = 0; i < runs; ++i) {
      const auto ran = clients_.at(&system).process.run(rounds[i % rounds.size()]);
      if (!ran) return ran.error();
    }
    return {};
  }

  // Each system runs the round once. Every other turn reverses their order, so that none profits if
  // the machine slowly becomes faster.
  Result<void> run_turn(std::int64_t turn, const std::string& round,
                        std::vector<const LockRuns*> systems) {
    if (turn % 2 == 1) std::ranges::reverse(systems);
    for (const LockRuns* system : systems) {
      const auto client = clients_.find(system);
      if (client == clients_.end()) continue;
      const Result<RoundFigures> figures = client->second.process.run(round);
      if (!figures) return figures.error();
      (*client->second.runs)[round].push_back(*figures);
    }
    return {};
  }

  // By round, the systems that have to run it in this turn.
  std::map<std::string, std::vector<const LockRuns*>> runs_of_turn(LockRow::Group group,
                                                                   std::int64_t turn) const {
    std::map<std::string, std::vector<const LockRuns*>> runs;
    const auto add = [&](const std::string& round, const LockRuns* system) {
      if (std::ranges::count(runs[round], system) == 0) runs[round].push_back(system);
    };
    for (const LockRow& row : plan_) {
      if (row.group != group) continue;
      for (const LockRuns* system : next_to_run(row, figures_, turn, rig_.parameters())) {
        add(row.round, system);
      }
      if (!row.base_round.empty() && turn < rig_.parameter("w31-runs")) {
        add(row.base_round, &figures_.on_conclaved.ours);
      }
    }
    return runs;
  }

  Result<void> prepare_turn() {
    if (zones_ != nullptr) return check_leaders();
    const Result<void> measured = measure_puts(rig_, figures_.on_conclaved);
    return measured && etcd_ != nullptr ? measure_puts(*etcd_, figures_.on_etcd) : measured;
  }

  Result<void> measure_group(LockRow::Group group) {
    for (std::int64_t turn = 0;; ++turn) {
      const auto runs = runs_of_turn(group, turn);
      if (runs.empty()) return {};
      Result<void> measured = prepare_turn();
      for (const auto& [round, systems] : runs) {
        if (measured) measured = run_turn(turn, round, systems);
      }
      if (!measured) return measured;
    }
  }

  // The program fails if a try is refused.
  Result<void> measure_tries() {
    const Result<LockServers> servers = servers_of(rig_);
    if (!servers) return servers.error();
    const auto transactions = [&] {
      return test::metric_at(servers->ports.front(),
                             R"(grpc_server_handled_total{grpc_code="OK",grpc_method="Txn",)"
                             R"(grpc_service="etcdserverpb.KV",grpc_type="unary"})");
    };
    const double before = transactions();
    if (before < 0) return failure("the server's metrics count no transactions");
    const std::int64_t tries = rig_.parameter("w31-tries");
    const auto run = LoadRun({"the library", {peers_.bin_dir / "lock-load"}, *servers}, 1)
                         .run("tries:" + std::to_string(tries));
    if (!run) return run.error();
    tries_ = {{kRate, "1/s", run->rate},
              {"transactions", "for each", (transactions() - before) / static_cast<double>(tries),
               Better::lower}};
    return {};
  }

  // etcd keeps each deleted key in its index until a compaction.
  Result<void> measure_aged() {
    if (std::ranges::count(plan_, LockRow::Group::aged, &LockRow::group) == 0 ||
        !clients_.contains(&figures_.go)) {
      return {};
    }
    clients_.erase(&figures_.on_etcd.release);
    LoadRun* const both[] = {&clients_.at(&figures_.on_etcd.ours).process,
                             &clients_.at(&figures_.go).process};
    for (LoadRun* run : both) run->begin("age:" + std::to_string(rig_.parameter("w31-aged-by")));
    for (LoadRun* run : both) {
      if (const auto aged = run->finish(); !aged) return aged.error();
    }
    return measure_group(LockRow::Group::aged);
  }

  Rig& rig_;
  const Peers& peers_;
  Zones* const zones_;
  const std::size_t members_;
  const std::filesystem::path data_dir_;
  std::vector<LockRow> plan_;
  Detour detour_;
  LockFigures figures_;
  std::vector<Metric> tries_;
  std::list<OtherCluster> clusters_;
  Rig* etcd_ = nullptr;
  std::optional<ZooKeeperCluster> zookeeper_;
  std::map<const LockRuns*, Client> clients_;  // by the place of their figures
};

Result<std::vector<Row>> compare_locks(Rig& rig, Zones* zones) {
  for (const char* program : {"lock-load", "conclave"}) {
    const std::filesystem::path path = rig.peers().bin_dir / program;
    if (!std::filesystem::exists(path)) return failure("there is no " + path.string());
  }
  LockComparison comparison(rig, zones);
  if (Result<void> measured = comparison.measure_all(); !measured) return measured.error();
  return comparison.rows();
}

}  // namespace

Result<std::vector<Row>> run_locks_in_zones(Rig& rig) {
  Zones zones(rig.parameters());
  Result<std::vector<Row>> rows = std::vector<Row>();
  const Result<void> ran = zones.disk.run([&] { rows = compare_locks(rig, &zones); });
  if (!ran) return ran.error();
  return rows;
}

Result<std::vector<Row>> run_python_locks(Rig& rig) {
  return LockComparison(rig).compare_python();
}

Result<std::vector<Row>> run_locks(Rig& rig) {
  Result<std::vector<Row>> rows = compare_locks(rig, nullptr);
  if (!rows || rig.servers().size() > 1) return rows;
  for (const auto& [name, measure] :
       {std::pair("command", &measure_lock_command), {"idle", &measure_idle_waiters}}) {
    if (!is_chosen(rig.peers().lock_rows, name)) continue;
    Result<Row> row = measure(rig);
    if (!row) return row.error();
    rows->push_back(*std::move(row));
  }
  return rows;
}

}  // namespace conclave::bench
