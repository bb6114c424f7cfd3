#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "conclave/semaphore/permit_machine.h"

#include "tests/sim/cluster/clients/user_process.h"
#include "tests/support/semaphore_checker.h"

namespace conclave::sim {

// A host that wants permits again and again, sometimes a durable one under its own name, and now
// and then gives the semaphore another limit. If it crashes, the next process is the same host.
class PermitProcess final : public UserProcess {
 public:
  PermitProcess(Cluster& cluster, SemaphoreChecker& checker, std::string host)
      : UserProcess(cluster), checker_(checker), host_(std::move(host)) {}

 private:
  void act() override;
  void act_again();
  void set_limit();
  void contend();
  void release();

  SemaphoreChecker& checker_;
  std::string host_;
  std::shared_ptr<semaphore::PermitTerms> terms_;
  std::shared_ptr<session::Claim> permit_;
};

// The hosts of a run, which share one semaphore, and the checker that follows it.
class SemaphoreClients {
 public:
  explicit SemaphoreClients(Cluster& cluster);

  void start();
  void heal() { processes_.heal(); }
  // They release their permits; a process that cannot is ended.
  void stop();
  void check_end();
  std::uint64_t granted_count() const { return static_cast<std::uint64_t>(checker_.tally.granted); }

 private:
  void changed();

  Cluster& cluster_;
  SemaphoreChecker checker_;
  UserProcesses processes_;
  std::int64_t seen_ = 1;
};

}  // namespace conclave::sim
