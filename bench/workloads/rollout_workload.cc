// W27: a rollout of a large fleet, and a fleet that waits for its window.
#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "conclave/bench/load/recipe_client.h"
#include "conclave/bench/workload.h"
#include "conclave/client/client.h"
#include "conclave/registry/entries.h"
#include "conclave/rollout/permit/acquire_machine.h"
#include "conclave/rollout/permit/rollout_keeper.h"

namespace conclave::bench {
namespace {

constexpr std::chrono::minutes kRolloutStepLimit(10);
constexpr std::int64_t kHostsStartedTogether = 200;

std::string rollout_host_name(std::int64_t number) {
  return "host-" + std::to_string(number);
}

// Hosts with a connection each. The one that has worked longest ends when `at_once` hosts are at
// work, so the rollout is always nearly full. The plan must admit that many, or no host ever ends.
class RolloutFleet {
 public:
  RolloutFleet(Rig& rig, const std::string& name, std::int64_t size, std::int64_t at_once)
      : rig_(rig), keys_(name), size_(size), at_once_(at_once) {}

  // Returns when each host has left a key below `prefix`, which shows that it waits.
  Result<void> start(const std::string& prefix) {
    while (std::ssize(hosts_) < size_) {
      auto client =
          RecipeClient::connect(rig_.loop(), rig_.server().port(), hosts_.size() + 1, requests_);
      if (!client) return client.error();
      ask(hosts_.emplace_back(Host{*std::move(client)}));
      if (std::ssize(hosts_) % kHostsStartedTogether != 0 && std::ssize(hosts_) != size_) continue;
      if (Result<void> waiting = wait_for_keys(prefix); !waiting) return waiting;
    }
    return {};
  }

  // True: all hosts are done.
  Result<bool> run(std::chrono::nanoseconds limit) {
    rig_.loop().run([this] { return done_ == size_ || !error_.empty(); }, limit);
    if (!error_.empty()) return failure("W27: " + error_);
    return done_ == size_;
  }

  const rollout::Keys& keys() const { return keys_; }
  std::int64_t requests() const { return requests_.calls + requests_.watches; }

 private:
  struct Host {
    std::unique_ptr<RecipeClient> client;
    std::shared_ptr<void> machine{};
    rollout::SavedPermit permit{};
  };

  Result<void> wait_for_keys(const std::string& prefix) {
    for (const TimePoint end = Clock::now() + kRolloutStepLimit; Clock::now() < end;) {
      if (const Result<bool> ran = run(std::chrono::milliseconds(20)); !ran) return ran.error();
      const Result<std::int64_t> count = rig_.count(prefix);
      if (!count) return count.error();
      if (*count == std::ssize(hosts_)) return {};
    }
    return failure("W27: not all hosts begin to wait");
  }

  template <class Operation, class Then>
  void drive(Host& host, std::shared_ptr<Operation> operation, Then then) {
    const auto driver = std::make_shared<machine::OperationDriver<Operation>>(
        host.client->store(), std::move(operation), [this, then](const auto& result) {
          if (result) return then(result);
          error_ = result.error().message;
        });
    host.machine = driver;
    driver->start();
  }

  void ask(Host& host) {
    const std::string id = rollout_host_name(std::ssize(hosts_));
    const RolloutRequest request{
        .id = id, .machine = id, .ttl = std::chrono::minutes(1), .drain_host = id};
    drive(host, std::make_shared<rollout::AcquireMachine>(keys_.name, request, true, ++seed_),
          [this, &host](const Result<RolloutAdmission>& admission) { take(host, *admission); });
  }

  void take(Host& host, const RolloutAdmission& admission) {
    const Result<rollout::SavedPermit> permit =
        admission.permit ? rollout::SavedPermit::decode(admission.permit->saved)
                         : failure("a host is refused: " + admission.refusal.text);
    if (!permit) {
      error_ = permit.error().message;
      return;
    }
    host.permit = *permit;
    at_work_.push_back(&host);
    ++admitted_;
    while (!at_work_.empty() && (std::ssize(at_work_) >= at_once_ || admitted_ == size_)) {
      Host& oldest = *at_work_.front();
      at_work_.pop_front();
      drive(oldest,
            std::make_shared<rollout::RolloutKeeper>(keys_.name, oldest.permit,
                                                     rollout::RolloutKeeper::Goal::record),
            [this](const Result<void>&) { ++done_; });
    }
  }

  Rig& rig_;
  const rollout::Keys keys_;
  const std::int64_t size_;
  const std::int64_t at_once_;
  std::uint64_t seed_ = std::hash<std::string>()(keys_.name);
  RequestCount requests_;
  std::deque<Host> hosts_;
  std::deque<Host*> at_work_;
  std::int64_t admitted_ = 0;
  std::int64_t done_ = 0;
  std::string error_;
};

// In milliseconds. The status must count `hosts` in `field`.
Result<double> time_rollout_status(const Rollout& rollout, std::int64_t RolloutState::*field,
                                   std::int64_t hosts) {
  const TimePoint began = Clock::now();
  const Result<RolloutState> state = rollout.status();
  const std::chrono::duration<double, std::milli> took = Clock::now() - began;
  if (!state) return state.error();
  if ((*state).*field != hosts) return failure("W27: the status does not show every host");
  return took.count();
}

// Lists the hosts, and keeps up half of a service that is spread evenly over them. Returns how
// many instances the service can spare.
Result<std::int64_t> guard_plan(Rig& rig, Client& client, const std::string& service,
                                RolloutPlan& plan) {
  const std::int64_t instances = std::min(rig.parameter("w27-instances"), plan.fleet);
  if (instances < 2) return failure("W27: the guarded rows need at least 2 hosts and 2 instances");
  for (std::int64_t i = 1; i <= plan.fleet; ++i) plan.hosts.push_back({rollout_host_name(i)});
  for (std::int64_t i = 1; i <= instances; ++i) {
    const std::string host = rollout_host_name(i * plan.fleet / instances);
    const auto put = client.put(registry::instance_key(service, host), "address=" + host + ":80\n");
    if (!put) return put.error();
  }
  plan.keep_up = {{service, instances / 2}};
  plan.deadline = std::chrono::hours(1);
  return instances - instances / 2;
}

Result<Row> admit_fleet(Rig& rig, Client& client, const std::string& name, std::int64_t hosts,
                        bool is_guarded) {
  const Rollout rollout(client, name);
  std::int64_t at_once = rig.parameter("w27-at-once");
  RolloutPlan plan{.version = "1", .fleet = hosts, .limit = {at_once}};
  if (is_guarded) {
    const Result<std::int64_t> spare = guard_plan(rig, client, name, plan);
    if (!spare) return spare.error();
    at_once = std::min(at_once, *spare);
  }
  RolloutFleet fleet(rig, name, hosts, at_once);
  Result<void> good = rollout.order({.kind = RolloutOrder::Kind::start, .plan = plan});
  if (good) good = rollout.order({.kind = RolloutOrder::Kind::pause});
  if (good) good = fleet.start(fleet.keys().gate);
  if (!good) return good.error();
  const Result<double> waiting_ms = time_rollout_status(rollout, &RolloutState::waiting, hosts);
  if (!waiting_ms) return waiting_ms.error();
  const std::int64_t before = fleet.requests();
  const UsageMeter meter(rig.servers().pids());
  good = rollout.order({.kind = RolloutOrder::Kind::resume});
  if (!good) return good.error();
  const Result<bool> ended = fleet.run(kRolloutStepLimit);
  const Usage usage = meter.stop();
  if (!ended) return ended.error();
  const Result<double> done_ms = time_rollout_status(rollout, &RolloutState::done, hosts);
  if (!done_ms) return done_ms.error();
  const auto count = static_cast<double>(hosts);
  Row row{
      "W27/" + name,
      std::to_string(hosts) + " hosts, " + std::to_string(at_once) + " at once",
      {{"requests", "/host", static_cast<double>(fleet.requests() - before) / count, Better::lower},
       {kRate, "hosts/s", count / usage.seconds, Better::higher},
       {"status", "ms", std::max(*waiting_ms, *done_ms), Better::lower}}};
  add_usage(row, usage, count, "host");
  return row;
}

Result<Row> wait_for_window(Rig& rig, Client& client) {
  const std::int64_t hosts = rig.parameter("w27-window-hosts");
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const auto opens = (std::chrono::floor<std::chrono::hours>(now).count() + 12) % 24;
  const std::string hour = std::to_string(100 + opens).substr(1);
  const RolloutPlan plan{.version = "1", .windows = {hour + ":00-" + hour + ":30"}};
  RolloutFleet fleet(rig, "window", hosts, rig.parameter("w27-at-once"));
  Result<void> good =
      Rollout(client, "window").order({.kind = RolloutOrder::Kind::start, .plan = plan});
  if (good) good = fleet.start(fleet.keys().notes);
  if (!good) return good.error();
  Result<bool> ran = fleet.run(std::chrono::seconds(rig.parameter("w27-settle-seconds")));
  const UsageMeter meter(rig.servers().pids());
  if (ran) ran = fleet.run(std::chrono::seconds(rig.parameter("w27-idle-seconds")));
  const Usage usage = meter.stop();
  if (!ran) return ran.error();
  const Result<std::int64_t> notes = rig.count(fleet.keys().notes);
  if (!notes) return notes.error();
  if (*notes != hosts) return failure("W27: a host was admitted outside the window");
  Row row{
      "W27/window",
      std::to_string(hosts) + " hosts wait for a window",
      {{kServerCpu, "% of a core", 100 * usage.server_cpu_seconds / usage.seconds, Better::lower}}};
  add_usage(row, usage, 0, "host");
  return row;
}

}  // namespace

Result<std::vector<Row>> run_rollout(Rig& rig) {
  if (Result<void> connected = rig.connect(1); !connected) return connected.error();
  Result<Client> client =
      Client::connect({.endpoints = {"127.0.0.1:" + std::to_string(rig.server().port())}});
  if (!client) return client.error();
  // First, since the others leave leases behind.
  const Result<Row> window = wait_for_window(rig, *client);
  if (!window) return window.error();
  const std::int64_t hosts = rig.parameter("w27-hosts");
  std::vector<Row> rows;
  for (const bool is_guarded : {false, true}) {
    const std::string kind = is_guarded ? "guarded-" : "";
    const Result<Row> few =
        admit_fleet(rig, *client, kind + "few", std::max<std::int64_t>(hosts / 10, 1), is_guarded);
    if (!few) return few.error();
    Result<Row> many = admit_fleet(rig, *client, kind + "many", hosts, is_guarded);
    if (!many) return many.error();
    const double growth = many->metrics.front().value / few->metrics.front().value;
    many->metrics.push_back({"request growth", "x", growth, Better::lower});
    rows.insert(rows.end(), {*few, *many});
  }
  rows.push_back(*window);
  return rows;
}

}  // namespace conclave::bench
