#include "tests/sim/election/failsafe_site.h"

#include <algorithm>
#include <utility>

#include "conclave/session/session_machine.h"

#include "tests/sim/election/election_checker.h"
#include "tests/sim/recipes/seeds.h"

namespace conclave::sim {

using namespace std::chrono_literals;
using election::FailsafeMessage;
using election::Order;
using runner::HookAction;
using runner::HookJob;

FailsafeSite::FailsafeSite(std::uint64_t seed, int size, Duration ttl) : Simulation(seed) {
  server.on_change = [this](const std::vector<Event>& events) {
    has_changed_ = true;
    if (is_replay()) print_events(world, events);
  };
  for (int i = 0; i < size; ++i) {
    const std::string name = "host-" + std::to_string(i);
    election::CandidateConfig& config = hosts.emplace_back().config;
    config.name = kElectionName;
    hosts.back().address = config.value = config.process.host = name;
    config.ttl = ttl;
    config.lifetime = election::Lifetime::many_terms;
    config.on_refusal = election::OnRefusal::retry;
    config.service.follow_mode = election::FollowMode::hook;
    config.is_remembered = config.service.cleans_up = true;
    config.service.has_guardian = config.service.may_pause = true;
  }
}

FailsafeSite::~FailsafeSite() = default;

void FailsafeSite::tend_hosts() {
  for (FailsafeHost& host : hosts) {
    if (host.process != nullptr && !host.process->is_gone()) continue;
    if (!ending && world.now() < host.starts_at) continue;
    host.process = processes_.emplace_back(std::make_unique<FailsafeProcess>(*this, host)).get();
    cut_from_store(host, host.cut_until - world.now());
  }
  world.after(100ms, [this] { tend_hosts(); });
}

FailsafeHost* FailsafeSite::leader() {
  const auto found = std::ranges::find_if(hosts, [](auto& host) { return !host.acts_on.empty(); });
  return found == hosts.end() ? nullptr : &*found;
}

const election::Snapshot& FailsafeSite::snapshot() {
  if (std::exchange(has_changed_, false) || has_lost_store) {
    snapshot_ = snapshot_of(election::Keys(kElectionName), server.store());
  }
  return snapshot_;
}

void FailsafeSite::cut_from_store(FailsafeHost& host, Duration length) {
  host.cut_until = std::max(host.cut_until, world.now() + length);
  if (host.process != nullptr) host.process->client().cut_off(length);
}

void FailsafeSite::cut_link(const FailsafeHost& from, const FailsafeHost& to, Duration length) {
  links_cut_until_[{&from, &to}] = world.now() + length;
}

void FailsafeSite::transmit(FailsafeHost& from, election::Datagram datagram) {
  using Kind = FailsafeMessage::Kind;
  FailsafeHost& to = *std::ranges::find(hosts, datagram.to, &FailsafeHost::address);
  char& kind = datagram.bytes.at(1);
  if (kind == static_cast<char>(Kind::promise)) {
    from.promised_at = world.now();
    if (++answers_[datagram.bytes] > 1) fail(from.config.value + " grants a replayed request");
  }
  if (kind == static_cast<char>(Kind::refusal) && world.chance(link_faults.forged, 100)) {
    kind = static_cast<char>(Kind::promise);
  }
  if (world.now() < links_cut_until_[{&from, &to}] || world.chance(link_faults.lost, 100)) return;
  const bool is_slow = world.chance(link_faults.slow, 100);
  deliver(to, datagram.bytes,
          link_faults.usual + world.between(0ms, is_slow ? link_faults.slow_max : 2ms));
  if (world.chance(link_faults.replayed, 100)) {
    deliver(world.chance(3, 4) ? to : any_of(hosts), datagram.bytes, world.between(1ms, 8s));
  }
}

void FailsafeSite::deliver(FailsafeHost& to, const std::string& bytes, Duration delay) {
  world.after(delay, [&to, bytes] {
    if (to.process != nullptr) to.process->receive(bytes);
  });
}

void FailsafeSite::on_promotion(FailsafeHost& host, const Order& order) {
  for (const FailsafeHost& other : hosts) {
    if (&other == &host || other.acts_on.empty()) continue;
    fail("two leaders: " + host.config.value + " is promoted beside " + other.config.value);
  }
  count(order.continues ? "terms carried over" : "promotions");
  ++host.promotions;
  host.acts_on = order.key;
  host.fence = order.fence;
}

void FailsafeSite::check() {
  for (const FailsafeHost& host : hosts) {
    if (host.process == nullptr || !host.process->claims_to_lead()) continue;
    for (const FailsafeHost& other : hosts) {
      if (&other == &host || other.acts_on.empty()) continue;
      return fail(host.config.value + " claims to lead beside " + other.config.value);
    }
  }
  const FailsafeHost* acting = leader();
  if (acting == nullptr || has_lost_store || server.store().find(acting->acts_on) != nullptr)
    return;
  report.counts["runs with a leader that has only promises"] = 1;
  const std::optional<election::Roster>& roster = snapshot().roster;
  const std::string what = acting->config.value + " acts without its key";
  if (!roster || roster->leader.address != acting->address || roster->peers.empty()) {
    return fail(what + " and without a roster");
  }
  for (const election::Peer& peer : roster->peers) {
    const FailsafeHost& host = hosts.at(std::stoul(peer.address.substr(sizeof("host"))));
    if (world.now() < host.promised_at + roster->ttl * 955 / 1000) continue;
    return fail(what + " and without a promise of " + peer.address);
  }
}

class FailsafeProcess::Link final : public election::FailsafeLink {
 public:
  explicit Link(FailsafeProcess& process)
      : process_(process), seed_(std::to_string(process.site_.world.random().next())) {}

  std::string address() const override { return process_.host_.address; }
  std::string seed() const override { return seed_; }
  void start(Executor&, std::function<void(const std::string&)> receive) override {
    process_.receive_ = std::move(receive);
  }
  void send(const election::Datagram& datagram) override {
    process_.site_.transmit(process_.host_, datagram);
  }

 private:
  FailsafeProcess& process_;
  std::string seed_;
};

FailsafeProcess::FailsafeProcess(FailsafeSite& site, FailsafeHost& host)
    : site_(site),
      host_(host),
      executor_(site.world, site.world.between(0s, 1000s),
                static_cast<std::int64_t>(site.below(3)) * 45'000 - 45'000),
      client_(site.server, executor_, site.weather),
      hooks_({.ttl = host.config.ttl, .timeout = 1min, .demotion_timeout = 1min}) {
  election::CandidateConfig config = host.config;
  const Duration ttl = config.ttl;
  config.stop_margin = margins_for(ttl).terminate;
  config.requeue_delay = session::requeue_delay(ttl);
  const session::SessionConfig sessions{
      .ttl = ttl, .margin = session::default_margin(ttl), .open_timeout = 5s, .close_timeout = 2s};
  core_ = std::make_shared<election::CandidateCore>(
      client_, config, sessions, site.world.random().next(),
      host.has_flag ? std::make_unique<Link>(*this) : nullptr);
  election::CandidateListener listener;
  listener.order = [this](const Order& order, const auto& turn) {
    executor_.post([this, order, turn] {
      if (turn) turn_ = turn;
      candidacy_.on_order(order);
    });
  };
  listener.finished = [this](const election::Finished&) { executor_.post([this] { kill(); }); };
  listener.read_position = [this](std::uint64_t serial) {
    executor_.run_at(executor_.now() + 10ms,
                     [this, serial] { core_->set_rank(host_.position, asked_serial_ = serial); });
  };
  listener.deadline_extended = [this](Instant until) {
    executor_.post([this, until] { promised_until_ = until; });
  };
  core_->start(std::move(listener));
  if (config.rank_changes) read_position();
  pass_on_renewals();
}

void FailsafeProcess::read_position() {
  core_->set_rank(host_.position, asked_serial_);
  executor_.run_at(executor_.now() + 1s, [this] { read_position(); });
}

void FailsafeProcess::receive(const std::string& bytes) {
  if (receive_) executor_.post([this, bytes] { receive_(bytes); });
}

void FailsafeProcess::set_healthy(bool healthy) {
  executor_.post([this, healthy] { core_->set_healthy(healthy); });
}

void FailsafeProcess::freeze(Duration length) {
  if (executor_.paused() || !runs()) return;
  executor_.pause();
  site_.world.after(length, [this] { executor_.resume(); });
}

void FailsafeProcess::quit() {
  executor_.post([this] { core_->quit(); });
}

void FailsafeProcess::kill() {
  if (!runs()) return;
  executor_.crash();
  hooks_.abandon(executor_.now());
  run_guardian();
}

void FailsafeProcess::crash() {
  executor_.crash();
  has_crashed_ = true;
  host_.acts_on.clear();
}

void FailsafeProcess::pass_on_renewals() {
  if (turn_) {
    hooks_.extend(executor_.now(), std::max(turn_->valid_until(), promised_until_));
    run_guardian();
  }
  executor_.run_at(executor_.now() + extend_interval_for(host_.config.ttl),
                   [this] { pass_on_renewals(); });
}

bool FailsafeProcess::order_hooks(Order order) {
  if (order.kind == Order::Kind::lead) {
    order.valid_until = std::max(turn_->valid_until(), promised_until_);
    led_ = order;
  }
  if (order.kind == Order::Kind::follow || order.kind == Order::Kind::detach) followed_ = order;
  if (order.kind == Order::Kind::detach) ++host_.detachments;
  hooks_.on_order(executor_.now(), order);
  run_guardian();
  return true;
}

void FailsafeProcess::run_guardian() {
  World& world = site_.world;
  for (const HookAction& action : hooks_.take_actions()) {
    if (action.kind == HookAction::Kind::report) {
      executor_.post([this, what = action.report] {
        if (what == election::Report::demoted || what == election::Report::paused) turn_.reset();
        candidacy_.on_report(what, {});
      });
    } else if (action.kind != HookAction::Kind::start) {
      end_hook_within(5ms, action.job, false);
    } else if (action.job == HookJob::promote) {
      site_.on_promotion(host_, led_);
      end_hook_within(world.chance(site_.failing_promotions, 100) ? 3s : site_.promotion_time,
                      action.job, !world.chance(site_.failing_promotions, 100));
    } else {
      end_hook_within(100ms, action.job,
                      action.job != HookJob::demote || site_.failing_demotions-- <= 0);
    }
  }
  const Instant when = hooks_.timer();
  if (std::exchange(timer_, when) == when || when == Instant::max()) return;
  // The clock may run fast; a timer that comes early is set again.
  world.after(std::max<Duration>((when - executor_.now()) * 95 / 100, 1ms), [this, when] {
    if (has_crashed_ || timer_ != when) return;
    timer_ = Instant::max();
    hooks_.on_timer(executor_.now());
    run_guardian();
  });
}

// A later call replaces an earlier one.
void FailsafeProcess::end_hook_within(Duration longest, HookJob job, bool succeeds) {
  site_.world.after(site_.world.between(1ms, longest), [this, hook = ++hook_, job, succeeds] {
    if (has_crashed_ || hook != hook_) return;
    if (job == HookJob::follow && succeeds) host_.follows = followed_.key;
    if (job == HookJob::demote && succeeds) {
      ++host_.demotions;
      host_.acts_on.clear();
    }
    hooks_.on_end(executor_.now(), job, succeeds);
    run_guardian();
  });
}

}  // namespace conclave::sim
