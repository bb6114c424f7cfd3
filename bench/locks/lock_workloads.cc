// W31, W32 and W35: locks and semaphores through the library and the Python package, beside each
// peer with its usual client.
#include "conclave/bench/locks/lock_workloads.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "conclave/bench/leadership.h"
#include "conclave/bench/locks/load_run.h"
#include "conclave/bench/locks/zookeeper.h"

#include "tests/support/http_connection.h"

namespace conclave::bench {
namespace {

constexpr char kGoOnEtcd[] = "Go on etcd";
constexpr char kCurator[] = "Curator on ZooKeeper";
constexpr char kKazoo[] = "kazoo on ZooKeeper";
constexpr char kAgedRound[] = "aged";
// The rounds of an application, whose threads share one client.
constexpr char kNamesRound[] = "names:64";
constexpr char kBusyRound[] = "busy:64";
constexpr char kPermitsRound[] = "permits:64:32";

// By round, the run with the median rate. A system that is left out has none.
using LockFigures = std::map<std::string, RoundFigures>;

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

void add_figures(Row& row, const std::string& peer, const RoundFigures& figures) {
  const std::string of = peer.empty() ? "" : peer + ": ";
  const bool is_context = !peer.empty();
  row.metrics.insert(
      row.metrics.end(),
      {{of + kRate, "1/s", figures.rate, Better::higher, is_context},
       {of + kMedian, "µs", figures.p50_us, Better::lower, is_context},
       {of + kTail, "µs", figures.p99_us, Better::lower, is_context},
       {of + "client CPU", "µs/turn", figures.client_cpu_us, Better::lower, is_context},
       {of + kServerCpu, "µs/turn", figures.server_cpu_us, Better::lower, is_context}});
}

// Returns null if the peer is left out, which the row then says.
const RoundFigures* add_peer(Row& row, const std::string& peer, const LockFigures& figures,
                             const std::string& round) {
  const auto found = figures.find(round);
  if (found == figures.end()) {
    row.title += " (left out: " + peer + ")";
    return nullptr;
  }
  add_figures(row, peer, found->second);
  return &found->second;
}

class LockComparison {
 public:
  explicit LockComparison(Rig& rig)
      : rig_(rig), peers_(rig.peers()), is_single_(rig.servers().size() == 1) {
    for (const int contenders : {1, 2, 16, 128}) {
      if (contenders > rig.parameter("w31-contenders-max")) break;
      const std::string count = std::to_string(contenders);
      const std::string permits = std::to_string(std::clamp(contenders / 4, 1, 10));
      lock_rounds_.push_back("lock:" + count);
      semaphore_rounds_.push_back(std::string("semaphore:").append(count).append(":") + permits);
    }
    all_rounds_ = lock_rounds_;
    all_rounds_.insert(all_rounds_.end(), semaphore_rounds_.begin(), semaphore_rounds_.end());
    all_rounds_.emplace_back(kPermitsRound);
  }

  Result<void> measure_all() {
    const Result<LockSystem> system = on_cluster_of(rig_, library("the library"));
    if (!system) return system.error();
    Result<void> measured = measure(*system, all_rounds_, ours_);
    if (measured) measured = measure_tries(*system);
    if (measured) measured = measure(*system, {kNamesRound, kBusyRound}, ours_);
    if (measured && peers_.etcd) measured = measure_etcd(peers_.etcd.value());
    if (measured && peers_.etcd) measured = measure_zookeeper();
    return measured;
  }

  std::vector<Row> rows() const {
    std::vector<Row> rows;
    rows.reserve(all_rounds_.size() + lock_rounds_.size() + 1);
    for (const std::string& round : lock_rounds_) rows.push_back(lock_row(round));
    for (const std::string& round : semaphore_rounds_) rows.push_back(semaphore_row(round));
    for (const std::string& round : lock_rounds_) rows.push_back(etcd_row(round));
    if (is_single_) rows.push_back(etcd_row(kAgedRound));
    add_application_rows(rows);
    std::erase_if(rows, [](const Row& row) { return row.metrics.empty(); });
    return rows;
  }

  Result<std::vector<Row>> compare_python() {
    const Result<LockSystem> system = on_cluster_of(rig_, python("the package", "conclave"));
    if (!system) return system.error();
    const std::vector<std::string> rounds{"lock:1", "lock:4", "first:1"};
    LockFigures kazoo;
    Result<void> measured = measure(*system, rounds, ours_);
    if (measured && peers_.etcd) measured = measure_kazoo(rounds, kazoo);
    if (!measured) return measured.error();
    std::vector<Row> rows{{"W35/lock-1", "Python: acquire and release", {}},
                          {"W35/lock-4", "Python: turns of 4 threads", {}},
                          {"W35/first", "Python: from connect() to the first lock", {}}};
    for (std::size_t i = 0; i < rows.size(); ++i) {
      const RoundFigures& ours = ours_.at(rounds[i]);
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

  Result<void> measure_kazoo(const std::vector<std::string>& rounds, LockFigures& figures) {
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
    return measure(system, rounds, figures, std::vector<std::string>(warm_up, "lock:1"));
  }

  LockSystem library(const char* name) const {
    return {name, {peers_.bin_dir / "lock-load"}, {}, {}};
  }

  // `ignored` rounds come first, in the same process.
  Result<void> measure(const LockSystem& system, const std::vector<std::string>& rounds,
                       LockFigures& figures, std::vector<std::string> ignored = {}) {
    const auto first = std::ssize(ignored);
    std::vector<std::string> all = std::move(ignored);
    for (std::int64_t run = 0; run < rig_.parameter("w31-runs"); ++run) {
      all.insert(all.end(), rounds.begin(), rounds.end());
    }
    const auto runs = LoadRun(system, all, rig_.parameter("w31-run-ms")).finish();
    if (!runs) return runs.error();
    if (runs->size() != all.size()) return failure(system.name + " has not printed each round");
    std::map<std::string, std::vector<RoundFigures>> by_round;
    for (auto run = runs->begin() + first; run != runs->end(); ++run) {
      by_round[run->round].push_back(*run);
    }
    for (auto& [round, some] : by_round) {
      std::ranges::sort(some, {}, &RoundFigures::rate);
      figures[round] = some[some.size() / 2];
    }
    return {};
  }

  Result<void> measure_etcd(const ServerProgram& program) {
    ServerCluster servers(program, peers_.data_dir, rig_.servers().size());
    servers.launch();
    const Parameters unused;
    Rig rig(servers, unused);
    if (Result<void> up = rig.wait_until_serving(std::chrono::seconds(60)); !up) return up;
    const Result<LockSystem> ours = on_cluster_of(rig, library("the library on etcd"));
    if (!ours) return ours.error();
    Result<void> measured = measure(*ours, lock_rounds_, ours_on_etcd_);
    const LockSystem go{
        kGoOnEtcd, {peers_.peers_dir / "lock-load-go"}, ours->ports, ours->servers, "go"};
    if (!measured || !std::filesystem::exists(go.command.front())) return measured;
    measured = measure(go, lock_rounds_, go_);
    if (measured) measured = measure(go, {kNamesRound}, go_);
    return measured && is_single_ ? measure_aged(*ours, go) : measured;
  }

  // The program fails if a try is refused.
  Result<void> measure_tries(const LockSystem& system) {
    const auto transactions = [&] {
      return test::metric_at(system.ports.front(),
                             R"(grpc_server_handled_total{grpc_code="OK",grpc_method="Txn",)"
                             R"(grpc_service="etcdserverpb.KV",grpc_type="unary"})");
    };
    const double before = transactions();
    if (before < 0) return failure("the server's metrics count no transactions");
    const std::int64_t tries = rig_.parameter("w31-tries");
    const auto runs = LoadRun(system, {"tries:" + std::to_string(tries)}, 1).finish();
    if (!runs) return runs.error();
    tries_ = {{kRate, "1/s", runs->at(0).rate},
              {"transactions", "for each", (transactions() - before) / static_cast<double>(tries),
               Better::lower}};
    return {};
  }

  // etcd keeps each deleted key in its index until a compaction.
  Result<void> measure_aged(const LockSystem& ours, const LockSystem& go) {
    const std::vector<std::string> age{"age:" + std::to_string(rig_.parameter("w31-aged-by"))};
    LoadRun both[] = {{ours, age, 1}, {go, age, 1}};
    for (LoadRun& run : both) {
      if (const auto aged = run.finish(); !aged) return aged.error();
    }
    for (const auto& [system, figures] : {std::pair(&ours, &ours_on_etcd_), std::pair(&go, &go_)}) {
      LockFigures aged;
      if (Result<void> measured = measure(*system, {"lock:1"}, aged); !measured) return measured;
      (*figures)[kAgedRound] = aged.at("lock:1");
    }
    return {};
  }

  Result<void> measure_zookeeper() {
    const std::filesystem::path home = peers_.peers_dir / "../share/zookeeper";
    if (!std::filesystem::exists(home / "LockLoad.class")) return {};
    const ZooKeeperCluster servers(home, peers_.data_dir, rig_.servers().size());
    const Result<std::vector<std::uint16_t>> ports = servers.wait_for_ports();
    if (!ports) return ports.error();
    std::vector<std::string> warm_up;
    const std::int64_t rounds =
        1000 * rig_.parameter("w31-java-seconds") / rig_.parameter("w31-run-ms");
    warm_up.reserve(static_cast<std::size_t>(rounds));
    for (std::int64_t i = 0; i < rounds; ++i) {
      warm_up.emplace_back(i % 4 == 3 ? "semaphore:4:2" : i % 4 == 0 ? "lock:1" : "lock:3");
    }
    const LockSystem curator{kCurator, java_command(home, "LockLoad"), *ports, servers.pids()};
    const Result<void> measured = measure(curator, all_rounds_, curator_, warm_up);
    // This comes last, because ZooKeeper removes the names' nodes in the background.
    return measured ? measure(curator, {kNamesRound}, curator_,
                              std::vector<std::string>(warm_up.size() / 2, kNamesRound))
                    : measured;
  }

  void add_application_rows(std::vector<Row>& rows) const {
    const auto add = [&](const std::string& name, const std::string& title,
                         std::vector<Metric> metrics) {
      rows.push_back({(is_single_ ? "W31/" : "W32/") + name,
                      (is_single_ ? "" : "3 members, ") + title, std::move(metrics)});
    };
    add("names", "64 threads of one client lock new names", lock_row(kNamesRound).metrics);
    const double busy_rate = ours_.at(kBusyRound).rate;
    add("busy", "new names, while the process leads and is registered",
        {{kRate, "1/s", busy_rate},
         {"share of the rate", "", busy_rate / ours_.at(kNamesRound).rate}});
    add("permits", "64 threads of one client share 32 permits",
        semaphore_row(kPermitsRound).metrics);
    add("tries", std::to_string(rig_.parameter("w31-tries")) + " simultaneous tries, all admitted",
        tries_);
  }

  // A row without metrics if `figures` lack the round.
  Row begin_row(const std::string& kind, const std::string& round, const LockFigures& figures,
                const std::string& subject) const {
    const std::size_t from = round.find(':') + 1;
    const std::string count = round.substr(from, round.find(':', from) - from);
    const std::string what = count == "1" || round == kAgedRound ? ": acquire and release"
                                                                 : ": handovers among " + count;
    Row row{(is_single_ ? "W31/" : "W32/") + kind + "-" + count,
            (is_single_ ? "" : "3 members, ") + subject + what,
            {}};
    if (figures.contains(round)) add_figures(row, "", figures.at(round));
    return row;
  }

  Row lock_row(const std::string& round) const {
    Row row = begin_row("lock", round, ours_, "lock");
    const RoundFigures& ours = ours_.at(round);
    const RoundFigures* go = add_peer(row, kGoOnEtcd, go_, round);
    const RoundFigures* curator = add_peer(row, kCurator, curator_, round);
    if (go != nullptr && curator != nullptr) {
      row.metrics.push_back({kTimesBetterPeer, "", ours.rate / std::max(go->rate, curator->rate)});
    }
    if (go != nullptr) {
      row.metrics.push_back({kLessCpuThanGo, "", go->client_cpu_us / ours.client_cpu_us});
    }
    return row;
  }

  Row semaphore_row(const std::string& round) const {
    const std::string permits = round.substr(round.rfind(':') + 1);
    Row row = begin_row("semaphore", round, ours_, "semaphore of " + permits);
    if (const RoundFigures* curator = add_peer(row, kCurator, curator_, round)) {
      row.metrics.push_back({kTimesCurator, "", ours_.at(round).rate / curator->rate});
    }
    return row;
  }

  Row etcd_row(const std::string& round) const {
    std::string subject = "the library on etcd";
    if (round == kAgedRound) {
      subject += ", after " + std::to_string(rig_.parameter("w31-aged-by")) + " turns";
    }
    Row row = begin_row("etcd", round, ours_on_etcd_, subject);
    if (row.metrics.empty()) return row;
    if (const RoundFigures* go = add_peer(row, kGoOnEtcd, go_, round)) {
      row.metrics.push_back({kTimesGo, "", ours_on_etcd_.at(round).rate / go->rate});
    }
    return row;
  }

  Rig& rig_;
  const Peers& peers_;
  const bool is_single_;
  std::vector<std::string> lock_rounds_;
  std::vector<std::string> semaphore_rounds_;
  std::vector<std::string> all_rounds_;
  LockFigures ours_;
  LockFigures ours_on_etcd_;
  std::vector<Metric> tries_;
  LockFigures go_;
  LockFigures curator_;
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
  for (const auto measure : {measure_lock_command, measure_idle_waiters}) {
    Result<Row> row = measure(rig);
    if (!row) return row.error();
    rows.push_back(*std::move(row));
  }
  return rows;
}

}  // namespace conclave::bench
