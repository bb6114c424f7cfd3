// W36. All systems run at once, and take turns under load.
#include "conclave/bench/tasks/task_workload.h"

#include <cmath>
#include <cstdint>
#include <cstdio>
#include <list>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/bench/locks/load_run.h"
#include "conclave/bench/locks/lock_rows.h"
#include "conclave/bench/locks/lock_workloads.h"
#include "conclave/bench/locks/zookeeper.h"
#include "conclave/bench/tasks/postgresql.h"

#include "tests/support/http_connection.h"

namespace conclave::bench {
namespace {

constexpr char kRiver[] = "River on PostgreSQL";

// One round of one system, and its runs.
struct TaskRuns {
  LoadRun* process = nullptr;  // null: the system is left out
  std::string round;
  std::vector<RoundFigures> figures{};

  std::vector<double> all(const char* figure) const {
    std::vector<double> values;
    values.reserve(figures.size());
    for (const RoundFigures& run : figures) values.push_back(figure_of(run.line, figure));
    return values;
  }
  double rate() const { return spread_of(all("rate")).median; }
};

// What a row compares its own runs with.
struct Baseline {
  const char* ratio = nullptr;  // the name of the metric
  const char* name = "";        // empty for another round of the library
  const TaskRuns* runs = nullptr;
  const char* spread = kSpread;  // the name of the ratio's spread
};

struct TaskRow {
  std::string name;
  std::string title;
  const TaskRuns* ours = nullptr;
  std::vector<Baseline> baselines{};
};

void add_comparison(Row& row, const TaskRuns& ours, const Baseline& baseline) {
  const std::string other = baseline.name;
  if (baseline.runs->figures.empty()) {
    row.title += " (left out: " + other + ")";
    return;
  }
  if (!other.empty()) {
    row.metrics.push_back({other + ": " + kRate, "tasks/s", baseline.runs->rate(), Better::higher,
                           /*is_context=*/true});
  }
  const Ratio ratio = ratio_of(ours.all("rate"), baseline.runs->all("rate"));
  row.metrics.push_back({baseline.ratio, "", ratio.value});
  if (std::isfinite(ratio.spread)) {
    row.metrics.push_back({baseline.spread, "of the ratio", ratio.spread, Better::lower});
  }
}

Row task_row_of(const TaskRow& plan) {
  Row row{"W36/" + plan.name, plan.title, {{kRate, "tasks/s", plan.ours->rate()}}};
  if (plan.baselines.empty()) {
    row.metrics.push_back({kSlowestShare, "", spread_of(plan.ours->all("slowest")).min});
  }
  for (const Baseline& baseline : plan.baselines) add_comparison(row, *plan.ours, baseline);
  return row;
}

void add_growth(Row& row, const char* growth, const std::string& name, const char* unit,
                const std::vector<double>& few_and_many) {
  const double few = few_and_many.front();
  const double many = few_and_many.back();
  row.metrics.insert(row.metrics.end(), {{name + " with few", unit, few, Better::lower},
                                         {name + " with many", unit, many, Better::lower},
                                         {growth, "", many / few, Better::lower}});
}

class TaskComparison {
 public:
  explicit TaskComparison(Rig& rig)
      : rig_(rig), peers_(rig.peers()), conclaved_{{rig.server().port()}, rig.servers().pids()} {}

  Result<std::vector<Row>> run() {
    Result<void> done = peers_.etcd ? start_curator() : Result<void>();
    if (done && peers_.etcd) done = start_river();
    if (!done) return done.error();
    plan_library("", "", conclaved_, {.ratio = kTimesCurator, .name = kCurator}, curator_);
    if (peers_.etcd) done = start_etcd(peers_.etcd.value());
    for (std::int64_t turn = 0; done && turn < rig_.parameter("w36-runs"); ++turn) {
      done = run_turn(turn);
    }
    if (!done) return done.error();
    std::vector<Row> rows;
    rows.reserve(plan_.size());
    for (const TaskRow& row : plan_) rows.push_back(task_row_of(row));
    for (const auto measure : {&TaskComparison::measure_worker, &TaskComparison::measure_waking}) {
      Result<Row> row = (this->*measure)();
      if (!row) return row.error();
      rows.push_back(*std::move(row));
    }
    return rows;
  }

 private:
  // The queue that the library is compared with, on one kind of server.
  struct Peer {
    const char* ratio;
    const char* name;
  };

  std::string number(const char* parameter) const {
    return std::to_string(rig_.parameter(parameter));
  }
  std::string work_round(const char* backlog = "w36-backlog") const {
    return "work:16:" + number(backlog);
  }
  LockSystem library(const LockServers& servers, std::string name = "load") const {
    return {"the library", {peers_.bin_dir / "task-load"}, servers, std::move(name)};
  }
  LoadRun* start(LockSystem system) {
    return &processes_.emplace_back(std::move(system), rig_.parameter("w36-run-ms"));
  }
  const TaskRuns* plan_runs(LoadRun* process, std::string round) {
    return &runs_.emplace_back(process, std::move(round));
  }

  void plan_threads(LoadRun* process) {
    const std::string round = "threads:16:" + number("w36-backlog");
    const Baseline curator{kTimesCurator, kCurator, plan_runs(curator_, round)};
    const TaskRuns* plain = plan_runs(process, round);
    const TaskRuns* grouped = plan_runs(process, "grouped:16:" + number("w36-backlog"));
    const Baseline river{kTimesRiver, kRiver, plan_runs(river_, round), "spread against River"};
    plan_.push_back({"threads", "16 threads of one client", plain, {curator, river}});
    plan_.push_back(
        {"grouped", "16 threads of one client, with group_starts", grouped, {curator, river}});
  }

  void plan_library(const std::string& prefix, const std::string& place, const LockServers& servers,
                    const Peer& peer, LoadRun* peer_process) {
    LoadRun* const process = start(library(servers));
    const std::string backlog = number("w36-backlog");
    plan_.push_back({prefix + "add", place + "16 producers", plan_runs(process, "add:16")});
    // In Go, the goroutines of one client would do the same as those of many.
    if (prefix.empty()) plan_threads(process);
    const Baseline theirs{peer.ratio, peer.name, plan_runs(peer_process, work_round())};
    const TaskRuns* plain = plan_runs(process, work_round());
    plan_.push_back(
        {prefix + "work", place + "16 workers, a backlog of " + backlog, plain, {theirs}});
    const auto vary = [&](const char* name, const std::string& title, const std::string& round) {
      plan_.push_back({prefix + name,
                       place + title,
                       plan_runs(process, round),
                       {{kShareOfPlainRate, "", plain}}});
    };
    const std::string workers = number("w36-workers-many");
    const std::string running = number("w36-running");
    const std::string retrying = number("w36-retrying");
    vary("workers", workers + " workers", "work:" + workers + ":" + backlog);
    vary("backlog", "a backlog of " + number("w36-backlog-large"), work_round("w36-backlog-large"));
    vary("running", running + " running tasks", "running:16:" + backlog + ":" + running);
    vary("retrying", retrying + " tasks that pause", "retrying:16:" + backlog + ":" + retrying);
  }

  Result<void> start_etcd(const ServerProgram& program) {
    ServerCluster& etcd = etcd_.emplace(program, peers_.data_dir, 1);
    etcd.launch();
    Result<void> serving =
        Rig(etcd, rig_.parameters()).wait_until_serving(std::chrono::seconds(60));
    if (!serving) return serving;
    const LockServers servers{{etcd[0].port()}, etcd.pids()};
    const std::filesystem::path twin = peers_.peers_dir / "task-load-go";
    LoadRun* const go =
        std::filesystem::exists(twin) ? start({kGoOnEtcd, {twin}, servers, "go"}) : nullptr;
    plan_library("etcd-", "the library on etcd, ", servers, {.ratio = kTimesGo, .name = kGoOnEtcd},
                 go);
    return {};
  }

  Result<void> start_curator() {
    const std::filesystem::path home = peers_.peers_dir / "../share/zookeeper";
    if (!std::filesystem::exists(home / "TaskLoad.class")) return {};
    const ZooKeeperCluster& servers = zookeeper_.emplace(home, peers_.data_dir, 1, Detour());
    const Result<std::vector<std::uint16_t>> ports = servers.wait_for_ports();
    if (!ports) return ports.error();
    curator_ = start({kCurator, java_command(home, "TaskLoad"), {*ports, servers.pids()}});
    // Java is slow until it has compiled the code that it runs.
    const TimePoint end = Clock::now() + std::chrono::seconds(rig_.parameter("w36-java-seconds"));
    while (Clock::now() < end) {
      if (const auto ran = curator_->run(work_round()); !ran) return ran.error();
    }
    return {};
  }

  Result<void> start_river() {
    const std::filesystem::path twin = peers_.peers_dir / "task-load-river";
    if (!std::filesystem::exists(twin)) return {};
    PostgresqlServer& server = postgresql_.emplace(peers_.data_dir);
    if (const std::optional<std::string> obstacle = server.obstacle()) {
      std::fprintf(stderr, " River is left out: %s ...", obstacle->c_str());
      return {};
    }
    if (Result<void> serving = server.start(); !serving) return serving;
    river_ = start({kRiver, server.client_command(twin), {.ports = {server.port()}, .pids = {}}});
    return {};
  }

  // Every other turn reverses the order, so that no round profits if the machine slowly becomes
  // faster.
  Result<void> run_turn(std::int64_t turn) {
    if (turn > 0) runs_.reverse();
    for (TaskRuns& runs : runs_) {
      if (runs.process == nullptr) continue;
      const Result<RoundFigures> figures = runs.process->run(runs.round);
      if (!figures) return figures.error();
      runs.figures.push_back(*figures);
    }
    return {};
  }

  // The workers are new processes, so that the figures include what a worker reads at its start.
  Result<Row> measure_worker() {
    const auto bytes_so_far = [port = conclaved_.ports.front()] {
      return test::metric_at(port, "etcd_network_client_grpc_sent_bytes_total") +
             test::metric_at(port, "etcd_network_client_grpc_received_bytes_total");
    };
    const std::int64_t tasks = rig_.parameter("w36-backlog") / 20;
    std::vector<double> peak_mib;
    std::vector<double> bytes;
    for (const char* backlog : {"w36-backlog", "w36-backlog-large"}) {
      const double before = bytes_so_far();
      if (before < 0) return failure("the server's metrics count no bytes");
      const auto ran = LoadRun(library(conclaved_, "load-" + work_round(backlog)), 1)
                           .run("take:" + std::to_string(tasks));
      if (!ran) return ran.error();
      peak_mib.push_back(figure_of(ran->line, "peak_kib") / 1024);
      bytes.push_back((bytes_so_far() - before) / static_cast<double>(tasks));
    }
    Row row{
        "W36/worker",
        "one worker, a backlog of " + number("w36-backlog") + " or " + number("w36-backlog-large"),
        {}};
    add_growth(row, kMemoryGrowth, "peak memory", "MiB", peak_mib);
    add_growth(row, kTrafficGrowth, "traffic", "bytes/task", bytes);
    return row;
  }

  // Only a message on its watch can wake an idle worker.
  Result<Row> measure_waking() {
    LockServers servers = conclaved_;
    servers.traffic = [port = servers.ports.front()] {
      return Traffic{.messages = test::metric_at(
                         port, R"(grpc_server_msg_sent_total{grpc_method="Watch",)"
                               R"(grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"})")};
    };
    LoadRun* const process = start(library(servers));
    const std::string many = number("w36-workers-many");
    std::vector<double> messages;
    for (const std::string& round : {std::string("wake:2"), "wake:" + many}) {
      const Result<RoundFigures> figures = process->run(round);
      if (!figures) return figures.error();
      if (figures->traffic.messages <= 0) return failure("the server's metrics count no watches");
      messages.push_back(figures->traffic.messages);
    }
    Row row{"W36/wake", "a new task for 2 or " + many + " idle workers", {}};
    add_growth(row, kTrafficGrowth, "watch messages", "/task", messages);
    return row;
  }

  Rig& rig_;
  const Peers& peers_;
  const LockServers conclaved_;
  std::optional<ServerCluster> etcd_;
  std::optional<ZooKeeperCluster> zookeeper_;
  std::optional<PostgresqlServer> postgresql_;
  std::list<LoadRun> processes_;
  LoadRun* curator_ = nullptr;
  LoadRun* river_ = nullptr;
  std::list<TaskRuns> runs_;  // in the order of the next turn
  std::vector<TaskRow> plan_;
};

}  // namespace

Result<std::vector<Row>> run_tasks(Rig& rig) {
  return TaskComparison(rig).run();
}

}  // namespace conclave::bench
