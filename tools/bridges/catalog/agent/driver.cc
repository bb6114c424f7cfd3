#include "conclave/catalog/agent/driver.h"

#include <algorithm>
#include <atomic>
#include <exception>
#include <map>
#include <mutex>
#include <ranges>
#include <set>
#include <span>
#include <stop_token>
#include <thread>
#include <utility>
#include <vector>

#include "conclave/base/os/condition_variable.h"
#include "conclave/base/os/file.h"
#include "conclave/base/os/host_identity.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/base/os/resolver.h"
#include "conclave/base/os/stop.h"
#include "conclave/base/os/this_machine.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/text.h"
#include "conclave/http/thread_pool.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/host_match.h"
#include "conclave/registry/registry_core.h"
#include "conclave/runner/permit/state_directory.h"
#include "conclave/runner/rollout/own_address.h"
#include "conclave/session/optional_right.h"
#include "conclave/session/queue.h"
#include "conclave/session/store_calls.h"

namespace conclave::catalog {
namespace {

// A probe holds a thread while it waits. Threads are started as they are needed.
constexpr std::size_t kProbeThreadsMax = 1024;
constexpr std::size_t kQueuedProbesMax = 8192;
constexpr Duration kReviewInterval = std::chrono::seconds(2);
constexpr std::size_t kReadsInTxn = 128;  // the default limit of operations in a transaction
constexpr Duration kReadRetryPause = std::chrono::milliseconds(200);

// Returns the host's only IPv4 address apart from loopback, or "" if it has none or several.
std::string only_own_address() {
  auto found = own_ips() | std::ranges::to<std::set<std::string>>();
  std::erase_if(found, [](const std::string& ip) { return ip.contains(':') || is_loopback(ip); });
  return found.size() == 1 ? *found.begin() : "";
}

// Returns this host's addresses and name. It makes no DNS lookup, which could delay the checks.
std::set<std::string> local_hosts() {
  const std::vector<std::string> addresses = runner::own_addresses();
  std::set<std::string> hosts(addresses.begin(), addresses.end());
  hosts.insert(registry::canonical_host(HolderInfo::of_this_process("").host));
  return hosts;
}

class RunningAgent final : public AgentDriver, private AgentPorts {
 public:
  RunningAgent(Store& store, const session::SessionConfig& session, AgentConfig config,
               runner::StateDirectory directory, const http::OperatorLog& log,
               std::string advertised)
      : store_(store),
        executor_(store.executor()),
        log_(log),
        advertised_(std::move(advertised)),
        directory_(std::move(directory)),
        agent_(std::move(config), directory_, *this),
        registry_(std::make_shared<registry::RegistryCore>(store, session, OtherForms{},
                                                           random_seed())) {}
  RunningAgent(const RunningAgent&) = delete;
  RunningAgent& operator=(const RunningAgent&) = delete;

  ~RunningAgent() override {
    takeover_ = {};
    thread_ = {};
    probes_stop_.request_stop();
    // Abandon the lease, because destroying the client would otherwise revoke it.
    executor_.post([registry = std::move(registry_)] { registry->abandon(); });
    // The instances stay for a restart. Delete their presence records, so they never seem lost.
    const session::ScopedOptionalRight optional;
    for (const auto& some : std::views::keys(registrations_) | std::views::chunk(kReadsInTxn)) {
      Txn txn;
      for (const auto& [service, id] : some)
        txn.success.emplace_back(Delete{registry::presence_key(service, id)});
      if (!session::commit(store_, std::move(txn), std::chrono::seconds(1))) break;
    }
  }

  Result<void> begin() {
    executor_.post([registry = registry_] { registry->start(); });
    if (Result<void> started = agent_.start(BootClock::now()); !started) return started;
    takeover_ =
        std::jthread([this, all = agent_.unprobed_instances()](const std::stop_token& stop) {
          for (std::size_t at = 0; at < all.size(); at += kReadsInTxn) {
            find_listed(std::span(all).subspan(at, std::min(kReadsInTxn, all.size() - at)), stop);
          }
        });
    thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
    return {};
  }

  void post(std::function<void(Agent&, Instant)> task) override {
    {
      const std::lock_guard lock(mutex_);
      tasks_.push_back(std::move(task));
    }
    has_task_.notify_one();
  }

  void add_metrics(MetricsText& text) const override {
    text.gauge("conclave_agent_services", "Services that applications have registered here.",
               static_cast<double>(service_count_));
    text.gauge("conclave_agent_unpublished_instances",
               "Their instances that the store does not have as they are.",
               static_cast<double>(unpublished_count_));
  }

 private:
  void run(const std::stop_token& stop) {
    for (Instant review_at{}; !stop.stop_requested();) {
      std::unique_lock lock(mutex_);
      has_task_.wait_for(lock, stop, std::min(agent_.timer(), review_at) - BootClock::now(),
                         [this] { return !tasks_.empty(); });
      const auto tasks = std::exchange(tasks_, {});
      // Read the clock before the slow tasks, so that no TTL expires while its heartbeat is queued.
      const Instant taken_at = BootClock::now();
      lock.unlock();
      for (const auto& task : tasks) task(agent_, BootClock::now());
      agent_.on_timer(taken_at);
      if (taken_at >= review_at) {
        agent_.on_addresses(taken_at, advertised_.empty() ? only_own_address() : advertised_,
                            local_hosts());
        review();
        review_at = taken_at + kReviewInterval;
      }
    }
  }

  // Tells the agent which of these instances are still registered from before its restart.
  void find_listed(std::span<const Instance> instances, const std::stop_token& stop) {
    Txn reads;
    for (const Instance& instance : instances) {
      reads.success.emplace_back(Get{registry::instance_key(instance.service, instance.id)});
    }
    const session::ScopedCallLimit limit(std::nullopt, stop);
    Result<TxnResult> response = session::commit(store_, reads);
    while (!response && machine::is_transient(response.error().code) &&
           sleep_for(kReadRetryPause, stop)) {
      response = session::commit(store_, reads);
    }
    if (!response) return;
    for (const OpResult& result : response->results) {
      for (const KeyValue& kv : std::get<GetResult>(result).kvs) {
        const Result<Instance> listed =
            registry::decode_instance(registry::parse_key(kv.key).value(), kv);
        if (!listed) continue;
        post([listed](Agent& agent, Instant now) { agent.on_still_listed(now, *listed); });
      }
    }
  }

  // Logs registrations that the store refuses, because applications get status 200 in any case.
  void review() {
    std::size_t unpublished = 0;
    std::string problem;
    for (const auto& [name, registration] : registrations_) {
      const registry::RegistrationStatus standing = registration->standing();
      if (standing.state == RegistrationState::registered) continue;
      ++unpublished;
      if (standing.state == RegistrationState::replaced)
        problem = formatted("another process announces {}/{}", name.first, name.second);
      if (standing.problem && !machine::is_transient(standing.problem->code) &&
          standing.problem->code != Errc::session_lost) {
        problem = formatted("the store refuses {}/{}: {}", name.first, name.second,
                            standing.problem->message);
      }
    }
    service_count_ = agent_.services().size();
    unpublished_count_ = unpublished;
    if (!problem.empty() && !std::exchange(has_told_refusal_, true)) warn(problem);
    if (unpublished == 0) has_told_refusal_ = false;
  }

  void announce(const Instance& instance) override {
    auto& registration = registrations_[{instance.service, instance.id}];
    if (registration) {
      if (const auto changed = registration->change(instance); !changed)
        warn(changed.error().message);
      return;
    }
    registration = registry_->make_registration(instance, random_seed());
    executor_.post([registry = registry_, registration] { registry->announce(registration); });
  }

  void withdraw(const std::string& service, const std::string& id) override {
    auto found = registrations_.extract({service, id});
    if (found)
      executor_.post([registration = std::move(found.mapped())] { registration->withdraw(); });
  }

  void probe(const ProbeId& id, const ProbeTarget& target, Duration timeout) override {
    const auto report = [this, id](Result<void> result) {
      post([id, result = std::move(result)](Agent& agent, Instant now) {
        agent.on_probed(now, id, result);
      });
    };
    std::shared_ptr<const Probe>& kept = probes_[id.number];
    if (!kept) {
      Result<Probe> made = Probe::make(target);
      if (!made) return report(made.error());
      kept = std::make_shared<const Probe>(*std::move(made));
    }
    const bool is_taken =
        pool_.run([report, probe = kept, timeout, stop = probes_stop_.get_token()] {
          try {
            report(probe->run(timeout, stop));
          } catch (const std::exception& thrown) {
            report(Error{Errc::io, thrown.what()});
          }
        });
    if (!is_taken) report(Error{Errc::io, "too many checks are running"});
  }

  void forget_probe(const ProbeId& id) override { probes_.erase(id.number); }
  void warn(const std::string& line) override { log_.warn(line); }

  Store& store_;
  Executor& executor_;
  const http::OperatorLog& log_;
  const std::string advertised_;
  // The following members are used only on the agent's thread.
  runner::StateDirectory directory_;
  Agent agent_;
  std::shared_ptr<registry::RegistryCore> registry_;
  std::map<std::pair<std::string, std::string>, std::shared_ptr<registry::RegistrationCore>>
      registrations_;  // by service and id
  std::map<std::uint64_t, std::shared_ptr<const Probe>> probes_;
  bool has_told_refusal_ = false;

  std::atomic<std::size_t> service_count_ = 0;
  std::atomic<std::size_t> unpublished_count_ = 0;
  std::mutex mutex_;
  StoppableConditionVariable has_task_;
  std::vector<std::function<void(Agent&, Instant)>> tasks_;  // under mutex_
  std::stop_source probes_stop_;
  http::ThreadPool pool_{kProbeThreadsMax, kQueuedProbesMax};  // its jobs use the members above
  std::jthread takeover_;
  std::jthread thread_;
};

}  // namespace

Result<std::unique_ptr<AgentDriver>> AgentDriver::start(Store& store, const AgentOptions& options,
                                                        const http::OperatorLog& log) {
  SessionOptions session_options;
  session_options.ttl = std::chrono::ceil<std::chrono::seconds>(options.ttl);
  const Result<session::SessionConfig> session = session::config_of(session_options);
  if (!session) return session.error();
  Result<runner::StateDirectory> directory =
      runner::StateDirectory::open(options.directory, store.key_namespace());
  if (!directory) return directory.error();
  // The files contain the checks' HTTP headers, which may include passwords.
  directory->make_files_private();
  const Result<bool> is_locked = directory->try_lock("agent");
  if (!is_locked) return is_locked.error();
  if (!*is_locked) return Error{Errc::io, "another agent uses " + options.directory.string()};
  const Result<std::string> boot_id = read_file("/proc/sys/kernel/random/boot_id");
  AgentConfig config{.host = options.host.empty() ? only_own_address() : options.host,
                     .boot_id = boot_id ? std::string(trimmed(*boot_id)) : "",
                     .machine = MachineIdentity::of_this_process().machine,
                     .own_hosts = local_hosts()};
  config.draining_time += options.drain;
  auto agent = std::make_unique<RunningAgent>(store, *session, std::move(config),
                                              *std::move(directory), log, options.host);
  if (Result<void> begun = agent->begin(); !begun) return begun.error();
  return std::unique_ptr<AgentDriver>(std::move(agent));
}

}  // namespace conclave::catalog
