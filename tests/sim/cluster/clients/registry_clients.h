#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "conclave/registry/following/directory_core.h"
#include "conclave/registry/registry_core.h"

#include "tests/sim/cluster/clients/user_process.h"

namespace conclave::sim {

// Announces one instance, and changes its status now and then. If it crashes, the next process has
// the same id.
class ServingProcess final : public UserProcess {
 public:
  ServingProcess(Cluster& cluster, std::string host)
      : UserProcess(cluster), host_(std::move(host)) {}

 private:
  void act() override;
  void finish() override;

  std::string host_;
  std::shared_ptr<registry::RegistryCore> registry_;
  std::shared_ptr<registry::RegistrationCore> registration_;
};

// Follows the registry, and compares each view with the one history: it is the registry at the
// view's revision, but for the missing, and revisions do not go back.
class DirectoryProcess final : public UserProcess {
 public:
  explicit DirectoryProcess(Cluster& cluster) : UserProcess(cluster) {}

  void check_complete() const;
  std::uint64_t view_count() const { return view_count_; }

 private:
  void act() override;
  void check(const DirectoryView& view, std::int64_t revision) const;

  std::shared_ptr<registry::DirectoryCore> directory_;
  std::shared_ptr<const DirectoryView> seen_;
  std::uint64_t view_count_ = 0;
};

// The services of a run, and the processes that follow them.
class RegistryClients {
 public:
  explicit RegistryClients(Cluster& cluster)
      : cluster_(cluster), servers_(cluster), observers_(cluster) {}

  void start();
  void heal();
  // The services are withdrawn; directories go on.
  void stop();
  void check_end() const;
  std::uint64_t view_count() const;

 private:
  Cluster& cluster_;
  UserProcesses servers_;
  UserProcesses observers_;
  std::vector<DirectoryProcess*> directories_;
};

}  // namespace conclave::sim
