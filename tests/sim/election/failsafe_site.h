#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "conclave/failover/candidate/candidate_core.h"
#include "conclave/machine/operation.h"
#include "conclave/runner/hooks/candidacy.h"
#include "conclave/runner/hooks/hook_machine.h"

#include "tests/sim/recipes/simulation.h"

namespace conclave::sim {

class FailsafeProcess;

// A machine with a service. It outlives the processes of its candidate.
struct FailsafeHost {
  election::CandidateConfig config;
  std::string address{};
  bool has_flag = true;
  FailsafeProcess* process = nullptr;  // the latest
  Instant starts_at{};                 // no process starts earlier
  Instant cut_until{};                 // from the store
  std::string acts_on{};               // its key, from a promotion's start to a demotion's end
  std::string follows{};               // the leader's key
  Fence fence{};                       // of its latest promotion
  int promotions = 0;
  int demotions = 0;
  int detachments = 0;
  std::int64_t position = 1;
  Instant promised_at{};  // when it last sent a promise
};

// Faults of the network between candidates. Chances are in hundredths.
struct LinkFaults {
  std::uint64_t lost = 0;
  std::uint64_t slow = 0;      // up to `slow_max`
  std::uint64_t replayed = 0;  // a copy arrives seconds later
  std::uint64_t forged = 0;    // a refusal is changed into a promise
  Duration usual = std::chrono::milliseconds(1);
  Duration slow_max = std::chrono::seconds(3);
};

// Hosts with candidates in the failsafe mode, the network between them, and the checks that hold in
// every run: two services never act together, and a leader whose key is gone has a promise from
// everybody on the stored roster.
class FailsafeSite : public Simulation {
 public:
  FailsafeSite(std::uint64_t seed, int size, Duration ttl);
  ~FailsafeSite() override;

  // Starts the processes that are due, now and from now on.
  void tend_hosts();
  FailsafeHost* leader();
  const election::Snapshot& snapshot();
  void cut_from_store(FailsafeHost& host, Duration length);
  void cut_link(const FailsafeHost& from, const FailsafeHost& to, Duration length);
  template <class Machine, class Config>
  void operate(Config config, std::function<void(bool succeeded)> done = {});

  // For the processes.
  void transmit(FailsafeHost& from, election::Datagram datagram);
  void on_promotion(FailsafeHost& host, const election::Order& order);

  std::deque<FailsafeHost> hosts;
  Weather weather;
  LinkFaults link_faults;
  std::uint64_t failing_promotions = 0;                     // in hundredths
  Duration promotion_time = std::chrono::milliseconds(50);  // at most
  int failing_demotions = 0;                                // the next so many
  bool has_lost_store = false;                              // so the stored roster proves nothing

 private:
  void check() override;
  void deliver(FailsafeHost& to, const std::string& bytes, Duration delay);

  std::map<std::pair<const FailsafeHost*, const FailsafeHost*>, Instant> links_cut_until_;
  std::map<std::string, int> answers_;  // how often each has been sent
  election::Snapshot snapshot_;
  bool has_changed_ = true;
  std::vector<std::unique_ptr<FailsafeProcess>> processes_;
  std::vector<std::shared_ptr<void>> operators_;
};

// One process of `conclave elect`, and its guardian, which goes on while the process is frozen or
// killed. Its clock is up to 4.5 % fast or slow, so two clocks differ by nearly the session's
// margin.
class FailsafeProcess final : runner::CandidacyPort {
 public:
  FailsafeProcess(FailsafeSite& site, FailsafeHost& host);

  bool runs() const { return !executor_.crashed(); }
  // What `--http` would respond at /primary, even if the process had just woken from a freeze.
  bool claims_to_lead() const { return runs() && core_->serving().leads; }
  bool is_gone() const { return has_crashed_ || (!runs() && hooks_.runs_nothing()); }
  ModelClient& client() { return client_; }
  void receive(const std::string& bytes);
  void set_healthy(bool healthy);
  void freeze(Duration length);
  void quit() override;
  void kill();
  // With its guardian and its service.
  void crash();

 private:
  class Link;

  bool order_hooks(election::Order order) override;
  void pass_signal(int) override {}
  bool replace_guardian() override { return false; }
  void report(election::Report what) override { core_->on_report(what, followed_.fence); }
  void tell(const std::string&) override {}
  void warn(const std::string&) override {}

  void pass_on_renewals();
  void read_position();
  void run_guardian();
  void end_hook_within(Duration longest, runner::HookJob job, bool succeeds);

  FailsafeSite& site_;
  FailsafeHost& host_;
  SimExecutor executor_;
  ModelClient client_;
  std::shared_ptr<election::CandidateCore> core_;
  runner::Candidacy candidacy_{*this, {.stays = true, .has_demote_hook = true}};
  runner::HookMachine hooks_;
  std::function<void(const std::string&)> receive_;
  std::shared_ptr<session::Claim> turn_;
  election::Order led_;
  election::Order followed_;
  Instant timer_ = Instant::max();
  Instant promised_until_{};
  std::uint64_t hook_ = 0;
  std::uint64_t asked_serial_ = 0;
  bool has_crashed_ = false;
};

template <class Machine, class Config>
void FailsafeSite::operate(Config config, std::function<void(bool)> done) {
  const auto executor = std::make_shared<SimExecutor>(world, Duration(), 0);
  const auto client = std::make_shared<ModelClient>(server, *executor, weather);
  config.name = hosts.front().config.name;
  config.deadline = executor->now() + std::chrono::seconds(15);
  const auto driver = std::make_shared<machine::OperationDriver<Machine>>(
      *client, std::make_shared<Machine>(std::move(config)),
      [done = std::move(done)](const Result<typename Machine::Value>& result) {
        if (done) done(result.has_value());
      });
  operators_.insert(operators_.begin(), {driver, client, executor});
  driver->start();
}

}  // namespace conclave::sim
