#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "conclave/client/core/core.h"
#include "conclave/session/session_core.h"

#include "tests/sim/cluster/channel.h"
#include "tests/sim/cluster/cluster.h"

namespace conclave::sim {

// One process of a user, with its own clock, the real client on its own channels and, if it asks
// for them, sessions. It calls act() again and again.
//
// Lifetime: it must outlive the world's events.
class UserProcess {
 public:
  explicit UserProcess(Cluster& cluster);
  virtual ~UserProcess() = default;
  UserProcess(const UserProcess&) = delete;
  UserProcess& operator=(const UserProcess&) = delete;

  void start();
  // It releases what it holds.
  void stop() { stopped_ = true; }
  SimExecutor& executor() { return executor_; }
  SimChannels& channels() { return channels_; }

 protected:
  // Called once for each act_later() until the process is stopped; then finish() is called once.
  virtual void act() = 0;
  virtual void finish();

  void act_later(Duration at_least, Duration at_most);
  // False: a session is being opened, or that failed.
  bool has_session();

  Cluster& cluster_;
  SimExecutor executor_;
  SimChannels channels_;
  std::unique_ptr<client::StoreCore> store_;
  session::SessionConfig config_;
  std::shared_ptr<session::SessionCore> session_;

 private:
  bool opening_ = false;
  bool stopped_ = false;
};

// Processes of one kind, and their faults: they are paused, cut off, and crash.
class UserProcesses {
 public:
  using Make = std::function<std::unique_ptr<UserProcess>()>;
  explicit UserProcesses(Cluster& cluster) : cluster_(cluster) {}

  // Adds a process. When it crashes, another one takes its place.
  void add(Make make);
  void begin_strikes();
  // Ends all their faults.
  void heal();
  void stop();
  void crash();

 private:
  struct Place {
    Make make;
    std::unique_ptr<UserProcess> process;
  };
  void strike();

  Cluster& cluster_;
  std::vector<Place> places_;  // also those of processes that have crashed
};

}  // namespace conclave::sim
