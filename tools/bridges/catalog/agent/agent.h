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

// One definition of a check. A check that is registered again in another form gets a new number.
struct ProbeId {
  std::string check_id{};
  std::uint64_t number = 0;
};

// What an Agent does to the world, apart from its disk. No call blocks, or calls the agent back.
class AgentPorts {
 public:
  // Adds the instance to the registry, or changes it.
  virtual void announce(const Instance& instance) = 0;
  virtual void withdraw(const std::string& service, const std::string& id) = 0;
  // Runs the probe once, and passes the result to Agent::on_probed().
  virtual void probe(const ProbeId& id, const ProbeTarget& target, Duration timeout) = 0;
  // That probe will not be asked for again.
  virtual void forget_probe(const ProbeId& id) = 0;
  virtual void warn(const std::string& line) = 0;

 protected:
  ~AgentPorts() = default;
};

struct AgentConfig {
  std::string host{};  // for services that name no address; empty: they are refused
  std::string boot_id{};
  std::string machine{};              // differs on a clone
  std::set<std::string> own_hosts{};  // the machine's addresses and names, in their canonical form
  // How long a deregistered instance stays listed as draining.
  Duration draining_time = std::chrono::seconds(3);
  std::size_t services_max = 2000;
  std::size_t checks_max = 4000;
  std::size_t checks_of_service_max = 16;
};

// The services that applications have registered on this machine, with their checks. The agent
// keeps a file for each service, and an instance in the registry for each that has a port:
//
//   the service                      its instance
//   is in maintenance                draining
//   has a critical check             down, or starting if it has never been up
//   has a check with a warning       up, with the weight for warnings
//   otherwise                        up
//
// A restarted agent may have been away for long, so it announces a service only when the service's
// probes have run. But if the key of the former process still stands, the agent takes that key over
// at once, because a slow probe could outlast the key's lease. A TTL check gets a whole TTL again,
// because the application could not report meanwhile; after a reboot it is critical.
//
// An application that crashes does not deregister, and its checks would pass again when another one
// listens on its port. So a service that comes to an address casts doubt on those there whose
// checks have lately found nobody listening, or whose machine has just rebooted. They stay down
// until they register again, unless they have a check that only they can pass. One that the
// newcomer merely repeats under another id is deregistered.
//
// The directory may have been copied from another machine, and the machine may have lost an
// address. A restored service whose address may be another machine's is dormant: it is not
// announced until it registers again, or this machine has the address.
//
// Pure. Not thread-safe. The disk and the ports must outlive it.
class Agent {
 public:
  struct Check {
    CheckDefinition definition;  // with the present status
    std::string output{};
    ProbeId probe{};
    HealthCount count{1, 1};
    std::uint64_t failures = 0;  // of its latest probes, in a row
    bool is_known = true;        // false: its first probe after a restart has not ended
    Instant critical_since{};
    Instant explained_at = Instant::min();  // when its output was last published
    // These two count from the service's last registration, which proves that it was alive.
    bool has_connected = false;
    std::optional<Instant> vanished_at{};  // its latest probe that could no longer connect
    Instant due = Instant::max();          // the next probe, or the end of the TTL
  };
  struct Service {
    ServiceDefinition definition{};
    std::vector<Check> checks{};
    std::optional<std::string> maintenance{};  // the reason
    std::string file{};
    std::string host{};  // stands for an empty address
    bool was_up = false;
    bool is_of_former_boot = false;  // it has not registered since the machine has started
    Origin origin{};
    bool is_dormant = false;
    std::string successor{};  // the service that may be answering in its place
    std::optional<Instance> announced{};
  };
  // The instance as it now is, if the call has changed it.
  using Change = std::optional<Instance>;

  Agent(AgentConfig config, runner::Disk& disk, AgentPorts& ports)
      : config_(std::move(config)), disk_(disk), ports_(ports) {}

  // Reads the files. One that is damaged or unreadable is reported and left alone. Errors: io.
  Result<void> start(Instant now);

  // Errors of these two, after which nothing has changed: invalid_argument, with the name of the
  // field; io.
  Result<Change> register_service(Instant now, ServiceRegistration registration,
                                  bool replaces_checks);
  Result<Change> register_check(Instant now, CheckRegistration registration);
  // Errors of these three: not_found; io: the change is in force, but not saved yet.
  Result<Change> deregister_service(Instant now, const std::string& id);
  Result<Change> deregister_check(Instant now, const std::string& id);
  Result<Change> set_maintenance(Instant now, const std::string& id,
                                 std::optional<std::string> reason);
  // Errors: not_found; invalid_argument: the check has no TTL.
  Result<Change> update_check(Instant now, const std::string& id, const CheckUpdate& update);

  // Replaces these two fields of the configuration.
  void on_addresses(Instant now, std::string host, std::set<std::string> own_hosts);
  // The instances of restored services that are not announced before their probes have run.
  std::vector<Instance> unprobed_instances() const;
  // The registry still has this instance from the agent's former process.
  void on_still_listed(Instant now, const Instance& listed);
  void on_probed(Instant now, const ProbeId& id, const Result<void>& result);
  void on_timer(Instant now);
  Instant timer() const;

  const std::map<std::string, Service>& services() const { return services_; }  // by id

 private:
  using InstanceName = std::pair<std::string, std::string>;  // the service and the id

  void restore(Instant now, const std::string& file, ServiceRecord record);
  Check new_check(Instant now, CheckDefinition definition);
  void put_check(Instant now, Service& service, CheckDefinition definition);
  Result<void> validate(const Service& service) const;
  // Validates and saves the service, and then installs it.
  Result<Change> accept(Instant now, Service service);
  // Puts the service in place of the one with its id.
  Change install(Instant now, Service service);
  // Removes the timers of the service's checks, and the probes that `successor` lacks.
  void unlist_checks(const Service& service, const Service& successor);
  std::pair<Service*, Check*> find_check(const std::string& id);
  void schedule(Check& check, Instant due);
  Change set_status(Instant now, Service& service, Check& check, const CheckUpdate& update);
  void deregister_if_overdue(Instant now, const Service& service, const Check& check);
  void doubt_predecessors(Instant now, const Service& newcomer);
  void free_check_ids(Instant now, const Service& newcomer);
  bool has_own_address(const Service& service) const;
  // Decides whether a restored service is dormant.
  void locate(Service& service) const;

  static std::string host_of(const Service& service);
  static std::string address_of(const Service& service);
  Instance instance_of(const Service& service) const;
  Change publish(Instant now, Service& service);
  Change retire(Instant now, Instance instance);

  std::string record_of(const Service& service) const;
  // Writes the file of the service with this id, or removes the file if it no longer has that
  // service. Tries again later if the disk fails.
  Result<void> save(Instant now, const std::string& file, const std::string& id);

  AgentConfig config_;
  runner::Disk& disk_;
  AgentPorts& ports_;
  std::map<std::string, Service> services_;
  std::map<std::string, std::string> owners_;      // the service's id for each check's id
  std::set<std::pair<Instant, std::string>> due_;  // Check::due, with the check's id
  std::map<InstanceName, Instant> draining_;       // deregistered instances, until that time
  std::map<std::string, std::string> unsaved_;     // files, each with its service's id
  Instant withdraws_at_ = Instant::max();          // no time in draining_ is earlier
  Instant saves_at_ = Instant::max();
  std::uint64_t last_file_ = 0;
  std::uint64_t last_probe_ = 0;
};

}  // namespace conclave::catalog
