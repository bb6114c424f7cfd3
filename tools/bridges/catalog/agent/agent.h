#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/catalog/agent/definitions.h"
#include "conclave/registry/health_count.h"
#include "conclave/registry/instance.h"
#include "conclave/runner/permit/host.h"

namespace conclave::catalog {

// Identifies a check's probe. `number` changes when the check is registered with new settings.
struct ProbeId {
  std::string check_id{};
  std::uint64_t number = 0;
};

// The Agent's access to the registry, probes and log. Calls must not block or reenter the Agent.
class AgentPorts {
 public:
  // Adds the instance to the registry, or updates it if it is already there.
  virtual void announce(const Instance& instance) = 0;
  virtual void withdraw(const std::string& service, const std::string& id) = 0;
  // Runs the probe once, and passes the result to Agent::on_probed().
  virtual void probe(const ProbeId& id, const ProbeTarget& target, Duration timeout) = 0;
  virtual void forget_probe(const ProbeId& id) = 0;
  virtual void warn(const std::string& line) = 0;

 protected:
  ~AgentPorts() = default;
};

struct AgentConfig {
  // The host to use for a service that has no address. If empty, such services are refused.
  std::string host{};
  std::string boot_id{};
  std::string machine{};              // this machine's identity, which a clone does not share
  std::set<std::string> own_hosts{};  // this machine's addresses and names, in canonical form
  // How long a deregistered instance stays listed as draining.
  Duration draining_time = std::chrono::seconds(3);
  std::size_t services_max = 2000;
  std::size_t checks_max = 4000;
  std::size_t checks_of_service_max = 16;
};

// Manages the services that applications have registered on this machine, and their health checks.
// The agent keeps a file for each service. If the service has a port, the agent also announces an
// instance in the registry:
//
//   the service                      its instance
//   is in maintenance                draining
//   has a critical check             down, or starting if it has never been up
//   has a check with a warning       up, with the weight for warnings
//   otherwise                        up
//
// A restarted agent may have been down for a long time, so it announces a service only after the
// service's probes have run. But an instance that is still in the registry is announced at once,
// because its old lease could expire during a slow probe. A TTL check gets a full TTL again,
// because the application could not send heartbeats while the agent was down. After a reboot, a TTL
// check is critical.
//
// An application that crashes does not deregister, and its checks would pass again if another
// application reused its port. So when a new service registers, the agent suspects each older
// service at that address whose probes recently failed to connect, or that predates a recent
// reboot. A suspect with the new service's name and tags is deregistered. Any other suspect stays
// down until it registers again, unless a check's URL path or host contains the suspect's name.
//
// The agent's directory may have been copied from another machine, or this machine may have lost an
// address. If a restored service's address may belong to another machine, the service is dormant:
// it is not announced until it registers again or this machine gets that address.
//
// The class is pure and not thread-safe. The disk and the ports must outlive it.
class Agent {
 public:
  struct Check {
    CheckDefinition definition;  // definition.status holds the check's current status
    std::string output{};
    ProbeId probe{};
    HealthCount count{1, 1};
    std::uint64_t failures = 0;  // the number of consecutive failed probes
    bool is_known = true;        // false while a restored check awaits its first probe result
    Instant critical_since{};
    Instant explained_at = Instant::min();  // when a failure's output was last published
    // The application is gone if probes could connect after its last registration, but then cannot.
    bool has_connected = false;
    std::optional<Instant> vanished_at{};  // when a probe last found the application gone
    Instant due = Instant::max();          // when the next probe starts, or the TTL expires
  };
  struct Service {
    ServiceDefinition definition{};
    std::vector<Check> checks{};
    std::optional<std::string> maintenance{};  // the reason for maintenance, or nullopt if none
    std::string file{};
    std::string host{};  // the host to use if definition.address is empty
    bool was_up = false;
    bool is_of_former_boot = false;  // true if the service has not registered since the last reboot
    Origin origin{};
    bool is_dormant = false;
    std::string successor{};  // the id of a service that may have taken over this service's port
    std::optional<Instance> announced{};
  };
  // The registry instance that an Agent call changed, or nullopt if the call changed none.
  using Change = std::optional<Instance>;

  Agent(AgentConfig config, runner::Disk& disk, AgentPorts& ports)
      : config_(std::move(config)), disk_(disk), ports_(ports) {}

  // Restores the services from their files, and reports and skips bad files. Errors: io.
  Result<void> start(Instant now);

  // If registration fails, nothing changes. Errors: invalid_argument, which names the field; io.
  Result<Change> register_service(Instant now, ServiceRegistration registration,
                                  bool replaces_checks);
  Result<Change> register_check(Instant now, CheckRegistration registration);
  // The next three calls fail with not_found for an unknown id. After an io error, the change has
  // taken effect in memory but is not on disk yet.
  Result<Change> deregister_service(Instant now, const std::string& id);
  Result<Change> deregister_check(Instant now, const std::string& id);
  Result<Change> set_maintenance(Instant now, const std::string& id,
                                 std::optional<std::string> reason);
  // Records a TTL check's heartbeat. Errors: not_found; invalid_argument if the check has no TTL.
  Result<Change> update_check(Instant now, const std::string& id, const CheckUpdate& update);

  // Updates the machine's addresses, and announces the dormant services that use one of them.
  void on_addresses(Instant now, std::string host, std::set<std::string> own_hosts);
  // Returns the restored instances that cannot be announced until their first probes have run.
  std::vector<Instance> unprobed_instances() const;
  // Reports that `listed` is still in the registry from before the agent's restart. The agent then
  // announces it without waiting for probes, if its status matches the saved status.
  void on_still_listed(Instant now, const Instance& listed);
  void on_probed(Instant now, const ProbeId& id, const Result<void>& result);
  void on_timer(Instant now);
  Instant timer() const;

  const std::map<std::string, Service>& services() const { return services_; }

 private:
  using InstanceName = std::pair<std::string, std::string>;  // (service name, instance id)

  void restore(Instant now, const std::string& file, ServiceRecord record);
  Check new_check(Instant now, CheckDefinition definition);
  void put_check(Instant now, Service& service, CheckDefinition definition);
  Result<void> validate(const Service& service) const;
  Result<Change> accept(Instant now, Service service);
  // Stores the service in memory, replacing any with the same id, and publishes its instance.
  Change install(Instant now, Service service);
  // Cancels the timers of `service`, and frees its probes unless `successor` still uses them.
  void unlist_checks(const Service& service, const Service& successor);
  std::pair<Service*, Check*> find_check(const std::string& id);
  void schedule(Check& check, Instant due);
  Change set_status(Instant now, Service& service, Check& check, const CheckUpdate& update);
  void deregister_if_overdue(Instant now, const Service& service, const Check& check);
  void doubt_predecessors(Instant now, const Service& newcomer);
  void free_check_ids(Instant now, const Service& newcomer);
  bool has_own_address(const Service& service) const;
  // Decides whether a restored service is dormant: its address may belong to another host.
  void locate(Service& service) const;

  static std::string host_of(const Service& service);
  static std::string address_of(const Service& service);
  Instance instance_of(const Service& service) const;
  Change publish(Instant now, Service& service);
  Change retire(Instant now, Instance instance);

  std::string record_of(const Service& service) const;
  // Writes service `id` to `file`, or removes an obsolete `file`. on_timer() retries a failure.
  Result<void> save(Instant now, const std::string& file, const std::string& id);

  AgentConfig config_;
  runner::Disk& disk_;
  AgentPorts& ports_;
  std::map<std::string, Service> services_;
  std::map<std::string, std::string> owners_;      // maps a check's id to its service's id
  std::set<std::pair<Instant, std::string>> due_;  // each check's due time and id
  std::map<InstanceName, Instant> draining_;       // when to withdraw each deregistered instance
  std::map<std::string, std::string> unsaved_;  // maps a file that awaits saving to its service id
  // When to next check draining_ for instances to withdraw. It may be early, but never late.
  Instant withdraws_at_ = Instant::max();
  Instant saves_at_ = Instant::max();
  std::uint64_t last_file_ = 0;
  std::uint64_t last_probe_ = 0;
};

}  // namespace conclave::catalog
