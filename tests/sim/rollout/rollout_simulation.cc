#include "tests/sim/rollout/rollout_simulation.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "conclave/registry/entries.h"
#include "conclave/rollout/orders/orders.h"
#include "conclave/rollout/rules/obstacles.h"
#include "conclave/rollout/stored/change.h"

#include "tests/sim/recipes/store_faults.h"
#include "tests/sim/rollout/direct_commit.h"
#include "tests/sim/rollout/frail_fleet.h"
#include "tests/sim/rollout/rollout_process.h"

namespace conclave::sim {
namespace {

using namespace std::literals;
using Order = RolloutOrder::Kind;

// If two rollouts run, every machine has this address on a bridge for its containers.
constexpr const char* kBridgeAddress = "172.18.0.1";

RolloutCalendar calendar_for(RolloutDay day, Random& random) {
  const RolloutCalendar drawn = draw_calendar(random);
  return day >= RolloutDay::bad_version ? RolloutCalendar{drawn.start, "+"} : drawn;
}

class RolloutSimulation final : public Simulation {
 public:
  RolloutSimulation(std::uint64_t seed, RolloutDay day)
      : Simulation(seed),
        checker_(*this, calendar_for(day, world.random())),
        setting_{*this,
                 checker_,
                 [this](RolloutProcess& process) { reboot(process); },
                 day == RolloutDay::calm || day == RolloutDay::restores || day == RolloutDay::frail,
                 day == RolloutDay::restores,
                 day == RolloutDay::calm},
        weather_(setting_.calm ? Weather{} : draw_weather(world)),
        fleet_(3 + draw(5)),
        forgets_(setting_.restores || (day == RolloutDay::faults && world.chance(1, 3))),
        has_operator_(day < RolloutDay::bad_version) {
    const bool has_two_plans = day == RolloutDay::two_plans || day == RolloutDay::bad_version;
    world.step(Instant(checker_.calendar().start));
    for (std::int64_t i = 0; i < fleet_; ++i) {
      const std::string zone = i % 3 == 2 ? "" : "zone-" + std::to_string(i % 3);
      // A permit that is not pinned does not outlast a restore.
      const bool pinned = forgets_ || has_two_plans || world.chance(4, 5);
      computers_.push_back({{.rollout = checker_.keys().name,
                             .request = {.id = host(i),
                                         .zone = zone,
                                         .machine = pinned ? "machine" : "",
                                         .drain_host = address(i)},
                             .reboots = !setting_.calm && world.chance(1, 4),
                             .drain_time = i % 2 == 0 ? 0s : 2s,
                             .has_check = true,
                             .has_condition = i % 3 == 1}});
      runner::RolloutHostOptions& options = computers_.back().options;
      if (i % 2 == 1) std::swap(options.reboots, options.reboots_if_needed);
    }
    const std::int64_t members = world.chance(1, 2) ? 0 : (fleet_ > 5 ? 5 : 3);
    for (std::int64_t i = 0; i < members; ++i) checker_.set_member(host(i), true);
    if (day == RolloutDay::faults && !forgets_ && world.chance(1, 4)) {
      computers_.front().shares_id = true;
      computers_.push_back(computers_.front());
      computers_.back().options.request.machine = "clone";
    }
    for (std::int64_t i = 0; i < fleet_; ++i) announce(i, "up");
    if (day == RolloutDay::faults && !forgets_ && !computers_.front().shares_id) limit_drains();
    // This instance is a standby, whose check never passes. No upgrade may wait for it.
    apply(Put{.key = registry::instance_key("standby", "only"),
              .value = "address=" + address(0) + ":82\nstatus=down\n"});
    if (day == RolloutDay::frail) {
      start_frail_day();
      return;
    }
    if (has_two_plans) add_reboot_plan();
    for (RolloutComputer& computer : computers_) boot(computer);
    has_operator_ ? start_version(false) : start_bad_version();
  }

  SimReport run() {
    if (frail_) {
      advance(20s);
      order({.kind = Order::resume});
    } else if (!has_operator_) {
      repeat(1s, 10s, [this] { cut_power_at_admission(); });
      advance(2min);
      heal();
      start_good_version();
    } else if (setting_.restores) {
      for (int i = 0; i < 4; ++i) restore_after_outage();
      heal();
    } else if (setting_.calm) {
      check_no_leases_outside_windows();
    } else {
      repeat(10ms, 8s, [this] { fault(); });
      repeat(10ms, 10s, [this] { whim(); });
      repeat(10ms, 30s, [this] { pause_while_hosts_ask(); });
      repeat(10ms, 30s, [this] { disturb_instance(); });
      repeat(1s, 90s, [this] { disturb_member(); });
      if (reboots_) repeat(1s, 10s, [this] { reboot_whim(); });
      advance(3min);
      heal();
    }
    // Only a host that is first in a queue notices a restore at once.
    const Instant end = world.now() + (forgets_ || !has_operator_ ? 30min : 4min);
    while (!failed() && !unfinished().empty()) {
      if (world.now() > end) fail("no progress: " + unfinished());
      advance(10s);
      if (frail_) boot_late_host();
      if (ending && has_operator_) help();
      if (reboots_ && has_operator_) help_reboots();
    }
    return report;
  }

 private:
  // The second rollout of RolloutDay::two_plans.
  struct RebootPlan {
    RebootPlan(Simulation& simulation, const RolloutSetting& first)
        : checker(simulation, {first.checker.calendar().start, "+"}, "reboots"),
          setting{.simulation = simulation, .checker = checker, .reboot = first.reboot} {}

    RolloutChecker checker;
    RolloutSetting setting;
  };

  static std::string host(std::int64_t number) { return "host-" + std::to_string(number); }
  static std::string address(std::int64_t number) { return "10.0.0." + std::to_string(number); }
  std::int64_t draw(std::int64_t end) {
    return static_cast<std::int64_t>(below(static_cast<std::uint64_t>(end)));
  }

  void limit_drains() {
    // A name that the registry lacks would be refused.
    apply(
        Put{.key = registry::instance_key("late", "elsewhere"), .value = "address=10.1.0.1:81\n"});
    apply(Put{.key = registry::instance_key(kRolloutService, "idle"),
              .value = "address=10.1.0.1:80\nstatus=down\n"});
    for (RolloutComputer& computer : computers_) {
      runner::RolloutHostOptions& options = computer.options;
      if (options.reboots || options.reboots_if_needed) continue;
      options.drain_scope.services = {kRolloutService, "late", "standby"};
      options.stay_time = 1s;
      apply(Put{.key = registry::instance_key(kSparedService, options.request.id),
                .value = "address=" + options.request.drain_host + ":85\n"});
    }
  }

  void add_reboot_plan() {
    reboots_ = std::make_unique<RebootPlan>(*this, setting_);
    checker_.set_other_rollout(reboots_->checker);
    reboots_->checker.set_other_rollout(checker_);
    for (std::size_t i = 0; std::cmp_less(i, fleet_); ++i) {
      computers_[i].options.request.drain_aliases = {kBridgeAddress};
      computers_.push_back({.options = {.rollout = reboots_->checker.keys().name,
                                        .request = computers_[i].options.request,
                                        .has_check = true},
                            .is_reboot_timer = true});
      computers_.back().options.request.id += kDomain;
    }
    RolloutPlan plan{.fleet = fleet_};
    draw_limits(plan);
    // Here every reboot succeeds, and nobody would forgive one that a power cut has delayed.
    if (!has_operator_) plan = {.fleet = fleet_, .limit = plan.limit};
    reboots_->setting.calm = !has_operator_;
    const RolloutOrder start{.kind = Order::start, .plan = plan};
    const rollout::Keys& keys = reboots_->checker.keys();
    commit(rollout::order_txn(keys, look("", keys), start, checker_.now_ms()).value()).value();
  }

  void reboot_whim() {
    const std::int64_t number = draw(fleet_);
    computers_.at(static_cast<std::size_t>(fleet_ + number)).needs_reboot = true;
    if (world.chance(1, 3)) help_reboots();
    if (world.chance(1, 6)) {
      order({.kind = Order::release, .host = host(draw(fleet_)) + kDomain},
            reboots_->checker.keys());
    }
  }

  void start_bad_version() {
    order(
        {.kind = Order::start,
         .plan = {.version = "bad", .fleet = fleet_, .limit = {2}, .failure_budget = 1 + draw(3)}});
  }

  void start_good_version() {
    RolloutPlan plan{.version = "good",
                     .fleet = fleet_,
                     .limit = {1 + draw(3)},
                     .canaries = {host(draw(fleet_))}};
    if (world.chance(2, 3)) plan.keep_up = {{kRolloutService, fleet_ - 1}};
    if (world.chance(1, 2)) plan.waves = {{1}, {100, true}};
    plan.recheck = !plan.waves.empty() && world.chance(1, 2);
    order({.kind = Order::start, .plan = plan});
    if (checker_.known().plan.value().terms.version != "good")
      fail("the good version has not started");
  }

  // The plan begins with a pause, so that all hosts are waiting.
  void start_frail_day() {
    std::vector<std::string> hosts;
    hosts.reserve(static_cast<std::size_t>(fleet_));
    for (std::int64_t i = 0; i < fleet_; ++i) hosts.push_back(host(i));
    FrailFleet& frail = frail_.emplace(*this, checker_, hosts);
    setting_.extend_survey = std::bind_front(&FrailFleet::add_to, &frail);
    RolloutPlan plan{.version = "1", .fleet = fleet_, .limit = {1 + draw(3)}};
    if (world.chance(1, 3)) plan.zone_limit = Share{1};
    const std::string canary = world.chance(2, 3) ? frail.sound_host() : any_of(hosts);
    if (canary != frail.late_host() && world.chance(2, 3)) plan.canaries = {canary};
    if (world.chance(1, 2)) plan.waves = {{1 + draw(2)}, {100, true}};
    if (!plan.waves.empty() && world.chance(1, 2)) plan.soak = 7s;
    plan.recheck = !plan.waves.empty() && world.chance(1, 2);
    if (plan.canaries.empty() && world.chance(1, 2)) plan.keep_up = {{kRolloutService, 1}};
    order({.kind = Order::start, .plan = plan});
    order({.kind = Order::pause});
    for (RolloutComputer& computer : computers_) {
      if (computer.options.request.id != frail.late_host()) boot(computer);
    }
  }

  void boot_late_host() {
    const auto is_ahead = [this](const RolloutComputer& other) {
      return other.boot == 0 || !is_due(other.options.request.id);
    };
    if (!std::ranges::all_of(computers_, is_ahead)) return;
    for (RolloutComputer& computer : computers_) {
      if (computer.boot == 0) boot(computer);
    }
  }

  // A host needs a reboot, and may lose power when its timer has just asked for that.
  void cut_power_at_admission() {
    RolloutComputer& computer = computers_.at(static_cast<std::size_t>(fleet_ + draw(fleet_)));
    computer.needs_reboot = true;
    if (world.chance(1, 2)) return;
    const Duration wait = std::chrono::milliseconds(8000 - checker_.now_ms() % 8000);
    world.after(wait + world.between(10ms, 40ms), [this, &computer] {
      for (const auto& process : processes_) {
        if (&process->computer() == &computer && !ending) reboot(*process);
      }
    });
  }

  // The operator uses only `retry` and `forgive`.
  void help_reboots() {
    const RolloutChecker& checker = reboots_->checker;
    for (std::int64_t i = 0; i < fleet_; ++i) {
      const std::string id = host(i) + kDomain;
      if (has_failed(checker, id)) order({.kind = Order::retry, .host = id}, checker.keys());
    }
    if (checker.known().stored_failures.find("stop=") != std::string::npos) {
      order({.kind = Order::forgive}, checker.keys());
    }
  }

  static bool has_failed(const RolloutChecker& checker, const std::string& id) {
    const auto holder = checker.known().holders.find(id);
    return holder != checker.known().holders.end()
               ? !holder->second.failure.empty()
               : checker.state_of(id) == RolloutHost::State::failed;
  }

  std::string worker_key(const std::string& id) {
    return registry::instance_key(kWorkerService, id + "-" + std::to_string(boots_[id]));
  }

  // Gives the machine the fingerprint of its new boot, and registers its instances. In
  // kPairService, the first host's is behind NAT, and the second host's is on the bridge.
  // Returns false if the store is full.
  bool identify(RolloutComputer& computer) {
    RolloutRequest& request = computer.options.request;
    const std::string id = host_of(request.id);
    request.fingerprint = id + "/" + id + "-boot-" + std::to_string(boots_[id]);
    const Put worker{.key = worker_key(id), .value = "address=" + request.drain_host + ":84\n"};
    if (!commit({.success = {worker}})) return false;
    const bool is_on_bridge = id == host(1);
    if (id != host(0) && !is_on_bridge) return true;
    if (!is_on_bridge) request.drain_names = {"203.0.113.1"};
    const Instance instance{.address = (is_on_bridge ? kBridgeAddress : "203.0.113.1") + ":83"s};
    const Put put{.key = registry::instance_key(kPairService, id),
                  .value = registry::encode(instance, {1, 1}, {request.fingerprint, is_on_bridge})};
    return commit({.success = {put}}).has_value();
  }

  void boot(RolloutComputer& computer) {
    if (reboots_ && !identify(computer)) {
      world.after(1s, [this, &computer] { boot(computer); });
      return;
    }
    RolloutSetting& setting = computer.is_reboot_timer ? reboots_->setting : setting_;
    processes_.push_back(std::make_unique<RolloutProcess>(setting, weather_, computer));
    if (!setting_.calm) set_clock(*processes_.back());
    processes_.back()->run_later();
  }

  void set_clock(RolloutProcess& process) {
    const Duration error = world.chance(1, 2) ? 2h : world.between(1s, 2min);
    process.executor().set_wall_clock_error(world.chance(2, 3)   ? 0s
                                            : world.chance(1, 2) ? error
                                                                 : -error);
  }

  void announce(std::int64_t number, const std::string& status) {
    static_cast<void>(
        commit({.success = {
                    Put{.key = registry::instance_key(kRolloutService, host(number)),
                        .value = "address=" + address(number) + ":80\nstatus=" + status + "\n"}}}));
  }

  // At the moment when hosts ask, so that an admission is under way.
  void disturb_instance() {
    const Duration wait = std::chrono::milliseconds(8000 - checker_.now_ms() % 8000);
    world.after(wait + world.between(2ms, 30ms), [this, number = draw(fleet_)] {
      if (ending) return;
      if (world.chance(1, 2)) {
        announce(number, "down");
      } else {
        apply(Delete{.key = registry::instance_key(kRolloutService, host(number))});
      }
      world.after(world.between(1s, 40s), [this, number] { announce(number, "up"); });
    });
  }

  void disturb_member() {
    if (checker_.members().empty() || ending) return;
    checker_.set_member(host(draw(std::ssize(checker_.members()))), world.chance(1, 2));
  }

  void fault() {
    RolloutProcess& process = *processes_[processes_.size() - 1 - world.random().below(3)];
    RolloutProcess& any = *processes_[world.random().below(processes_.size())];
    switch (draw(13)) {
      case 0:
        return process.strike();
      case 1:
      case 2:
        return any.strike();
      case 3:
      case 4:
        return reboot(world.chance(1, 2) ? process : any);
      case 5:
        return server.go_away(world.between(50ms, world.chance(1, 6) ? 30s : 4s));
      case 6:
        return compact();
      case 7:
        return fill_store(server, world.between(100ms, 6s));
      case 8:
      case 9:
        if (forgets_) backup_ = {server.store(), checker_.known()};
        return;
      case 10:
        if (forgets_) forget();
        return;
      case 11:
        return set_clock(any);
      default:
        return restart_store(server, world.between(50ms, 4s));
    }
  }

  void reboot(RolloutProcess& process) {
    if (process.executor().crashed()) return;
    const Duration outage = world.between(1s, !ending && world.chance(1, 3) ? 60s : 5s);
    const RolloutRequest& request = process.computer().options.request;
    const std::string id = host_of(request.id);
    if (reboots_) apply(Delete{.key = worker_key(id)});
    ++boots_[id];
    for (const auto& each : processes_) {
      RolloutComputer& computer = each->computer();
      const bool is_on_machine = host_of(computer.options.request.id) == id &&
                                 computer.options.request.machine == request.machine;
      if (!is_on_machine || each->executor().crashed()) continue;
      each->executor().crash();
      world.after(outage, [this, &computer] { boot(computer); });
    }
  }

  // The `witnesses` have seen a change that the backup lacks, and are still waiting.
  void forget(std::set<std::string> witnesses = {}) {
    const bool same_id = world.chance(1, 2);
    if (backup_ && world.chance(4, 5)) {
      checker_.restored(backup_->second, same_id, std::move(witnesses));
      return restore_store(server, backup_->first, same_id);
    }
    checker_.restored({}, same_id, {});
    wipe_store(server, same_id);
  }

  std::set<std::string> queued_hosts() {
    std::set<std::string> ids;
    for (const auto& [key, kv] : server.store().keys()) {
      if (key.starts_with(checker_.keys().gate) || key.starts_with(checker_.keys().zones)) {
        ids.insert(session::decode_record<rollout::Waiter>(session::Fields::of(kv.value)).id);
      }
    }
    return ids;
  }

  void restore_after_outage() {
    if (unfinished().empty()) start_version(false);
    help();
    // If the backup lacks nothing but a pause, only the hosts that wait can notice the restore.
    const bool loses_only_pause = world.chance(1, 3);
    if (loses_only_pause) {
      order({.kind = Order::pause});
      advance(1min);
      order({.kind = Order::resume});
    }
    backup_ = {server.store(), checker_.known()};
    if (loses_only_pause) order({.kind = Order::pause});
    advance(world.between(1s, 30s));
    std::set<std::string> witnesses = loses_only_pause ? queued_hosts() : std::set<std::string>();
    setting_.outage_began = world.now();
    const Duration length = world.between(500ms, world.chance(1, 2) ? 3s : 30s);
    server.go_away(length);
    advance(length - 1ms);
    forget(std::move(witnesses));
    // An operator who is this quick must not let waiters pass the hosts at work.
    if (world.chance(1, 2)) order({.kind = Order::resume});
    advance(30s);
  }

  void draw_limits(RolloutPlan& plan) {
    plan.limit = world.chance(1, 4) ? Share{50, true} : Share{1 + draw(4)};
    plan.zone_limit = world.chance(1, 2) ? std::optional(Share{1}) : std::nullopt;
    plan.failure_budget = 1 + draw(3);
    plan.deadline = world.chance(1, 2) ? kRolloutDeadline : 0s;
    plan.release_overdue = plan.deadline != 0s && world.chance(1, 2);
  }

  void start_version(bool standing) {
    RolloutPlan plan{.fleet = fleet_,
                     .windows = checker_.calendar().windows,
                     .blackouts = checker_.calendar().blackouts};
    draw_limits(plan);
    if (!standing) {
      plan.version = "v" + std::to_string(++versions_);
      if (world.chance(1, 2)) plan.waves = {{1 + draw(2)}, {100, true}};
      if (fleet_ > 4 && world.chance(1, 3)) plan.waves = {{1}, {3}, {100, true}};
      if (world.chance(1, 3)) plan.canaries = {host(1)};
      if (world.chance(1, 8)) plan.canaries = {host(2), host(0)};
      if (world.chance(1, 2)) plan.soak = 7s;
      plan.recheck = !plan.waves.empty() && world.chance(1, 2);
    }
    if (world.chance(1, 3))
      plan.keep_up = {{kRolloutService, std::max<std::int64_t>(fleet_ - 2 - draw(2), 1)}};
    if (fleet_ > 3 && world.chance(1, 4)) {
      // The last host is not listed.
      for (std::int64_t i = 0; i + 1 < fleet_; ++i)
        plan.hosts.push_back({host(i), i % 2 == 0 ? "zone-1" : ""});
    }
    order({.kind = Order::start, .plan = plan});
  }

  Result<TxnResult> commit(Txn txn) {
    const auto ready =
        with_timer_leases(std::move(txn), [this](Duration ttl) { return server.grant(ttl, 0); });
    return ready ? server.store().txn(*ready) : ready.error();
  }

  // With the whole list of hosts, unless `id` is given.
  rollout::Snapshot look() { return look("", checker_.keys()); }
  rollout::Snapshot look(const std::string& id, const rollout::Keys& keys) {
    const Txn request =
        rollout::order_request(keys, {.kind = id.empty() ? Order::start : Order::hold, .host = id});
    machine::TimerWatch timers;
    return rollout::Snapshot::read(keys, id, server.store().txn(request).value(), timers, {},
                                   server.identity().cluster_id)
        .value();
  }

  // As Rollout::order(), but it tries once, and its transaction may be late.
  void order(RolloutOrder given) { order(std::move(given), checker_.keys()); }
  void order(RolloutOrder order, const rollout::Keys& keys) {
    const std::int64_t now_ms = checker_.now_ms();
    order.reason = "order";
    if (const Result<void> good = rollout::check_order(order, now_ms); !good) {
      return fail(good.error().message);
    }
    const rollout::Snapshot snapshot = look(order.host, keys);
    if (const rollout::Holder* overdue = rollout::unsettled_holder(snapshot, now_ms)) {
      rollout::Change change(keys, snapshot, now_ms);
      change.settle_overdue(*overdue);
      if (commit(change.txn())) this->order(order, keys);
      return;
    }
    const Result<Txn> txn = rollout::order_txn(keys, snapshot, order, now_ms);
    if (!txn) return;
    const auto send = [this, txn = *txn, restores = checker_.restores()] {
      if (restores == checker_.restores()) static_cast<void>(commit(txn));
    };
    if (order.kind == Order::skip) {
      world.after(5s, [this, host = order.host, keys] { free_if_silent(host, keys); });
    }
    if (setting_.calm || world.chance(3, 4)) return send();
    world.after(world.between(1ms, 3s), send);
  }

  void free_if_silent(const std::string& host, const rollout::Keys& keys) {
    const Txn txn = rollout::silent_host_txn(keys, look(host, keys), checker_.now_ms());
    if (!txn.success.empty()) static_cast<void>(commit(txn));
  }

  void whim() {
    const auto& plan = checker_.known().plan;
    if (!plan || plan->aborted || unfinished().empty()) return start_version(world.chance(1, 8));
    if (world.chance(1, 2)) return help();
    if (world.chance(1, 8)) return start_version(false);
    const auto kind = static_cast<Order>(1 + draw(world.chance(1, 3) ? 11 : 9));
    RolloutOrder drawn{
        .kind = kind, .plan = rollout::terms_of(look()), .force = world.chance(1, 2)};
    if (kind >= Order::hold && kind <= Order::release) drawn.host = host(draw(fleet_));
    draw_limits(drawn.plan);
    if (!drawn.plan.is_standing() && world.chance(1, 3)) drawn.plan.soak = 6s * draw(3);
    order(drawn);
  }

  void pause_while_hosts_ask() {
    const Duration wait = std::chrono::milliseconds(8000 - checker_.now_ms() % 8000);
    world.after(wait + world.between(2ms, 12ms), [this] { order({.kind = Order::pause}); });
    world.after(wait + 1s, [this] { order({.kind = Order::resume}); });
  }

  // Lifts what stops the rollout. Each order wakes all hosts, so it gives none without need.
  void help() {
    const RolloutChecker::State known = checker_.known();
    if (std::exchange(setting_.needs_new_version, false) || !known.plan || known.plan->aborted) {
      return start_version(false);
    }
    const RolloutPlan& plan = known.plan.value().terms;
    if (ending && plan.is_standing()) return start_version(false);
    // Hosts that are held may stay down.
    if (ending && !plan.keep_up.empty() && !known.held.empty())
      order({.kind = Order::unhold, .host = *known.held.begin()});
    for (std::int64_t i = 0; ending && i < fleet_; ++i) announce(i, "up");
    for (std::int64_t i = 0; ending && i < fleet_; ++i) {
      const std::string key = registry::instance_key(kSparedService, host(i));
      if (server.store().find(key) != nullptr) apply(Put{key, "address=" + address(i) + ":85\n"});
    }
    // A plan that a host has put back into a wiped store lacks its list.
    if (known.plan.value().has_list && known.listed.empty()) return start_version(false);
    if (known.plan.value().paused || !look().restored.empty()) order({.kind = Order::resume});
    if (known.stored_failures.find("stop=") != std::string::npos) order({.kind = Order::forgive});
    for (std::int64_t i = 0; i < fleet_; ++i) {
      const std::string id = host(i);
      if (has_failed(checker_, id)) order({.kind = Order::retry, .host = id});
      // Other holds stay: they must not keep anybody else waiting.
      if (known.held.contains(id) && std::ranges::count(plan.canaries, id) > 0) {
        order({.kind = Order::unhold, .host = id});
      }
    }
    // A host that is left drained makes others wait, so the operator cannot leave it out.
    for (std::int64_t i = 0; ending && i < fleet_; ++i) {
      const bool is_drained =
          checker_.drain_of(host(i)) || checker_.drain_of(host(i), kPairService);
      if (!is_drained || is_due(host(i)) || known.holders.contains(host(i))) continue;
      if (known.plan.value().has_list && !known.listed.contains(host(i)))
        return start_version(false);
      order({.kind = known.held.contains(host(i)) ? Order::unhold : Order::retry, .host = host(i)});
    }
  }

  bool is_due(const std::string& id) const {
    const RolloutChecker::State& known = checker_.known();
    return checker_.state_of(id) < RolloutHost::State::skipped && !known.held.contains(id) &&
           (known.listed.empty() || known.listed.contains(id));
  }

  void heal() {
    ending = setting_.calm = true;
    if (reboots_) reboots_->setting.calm = true;
    weather_ = {};
    for (const auto& member : checker_.members()) checker_.set_member(member.first, true);
    for (const auto& process : processes_) {
      process->heal();
      process->executor().set_wall_clock_error(0s);
    }
    advance(10s);
  }

  // Empty: the fleet is done.
  std::string unfinished() {
    const RolloutChecker::State& known = checker_.known();
    if (!known.plan) return "there is no plan";
    if (!known.holders.empty()) return known.holders.begin()->first + " has a permit";
    for (std::int64_t i = 0; i < fleet_; ++i) {
      if (is_due(host(i))) return host(i) + " is not done";
    }
    if (reboots_ && !reboots_->checker.known().holders.empty()) {
      return reboots_->checker.known().holders.begin()->first + " has a permit to reboot";
    }
    for (const RolloutComputer& computer : computers_) {
      if (computer.needs_reboot && !has_operator_)
        return computer.options.request.id + " needs a reboot";
    }
    for (const auto& [key, kv] : server.store().keys()) {
      if (!reboots_ || !key.ends_with("/override")) continue;
      for (const rollout::Drain& drain : rollout::drains_in(kv)) {
        if (drain.rollout == reboots_->checker.keys().name || !has_operator_)
          return key + " stays drained";
      }
    }
    return "";
  }

  // Near the end of each minute, since a host at the back of the queue learns it from those ahead.
  void check_no_leases_outside_windows() {
    for (int minute = 0; minute < 3; ++minute) {
      advance(55s);
      if (!checker_.calendar().is_open(checker_.now_ms()) && !server.store().leases().empty()) {
        fail("a host that waits for a window has a lease");
      }
      advance(5s);
    }
  }

  RolloutChecker checker_;
  RolloutSetting setting_;
  std::unique_ptr<RebootPlan> reboots_;
  std::optional<FrailFleet> frail_;
  Weather weather_;
  const std::int64_t fleet_;
  const bool forgets_;  // the store is restored and wiped
  const bool has_operator_;
  int versions_ = 0;
  std::map<std::string, int> boots_;  // by machine
  std::optional<std::pair<ModelStore, RolloutChecker::State>> backup_;
  std::deque<RolloutComputer> computers_;
  std::vector<std::unique_ptr<RolloutProcess>> processes_;
};

}  // namespace

SimReport run_rollout_simulation(std::uint64_t seed, RolloutDay day) {
  return RolloutSimulation(seed, day).run();
}

}  // namespace conclave::sim
