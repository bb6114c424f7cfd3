#pragma once

#include <map>
#include <string>
#include <vector>

#include "conclave/os_upgrade/fleet.h"
#include "conclave/play/director.h"

namespace os_upgrade {

// Plays the operator, and the machines on which the hosts' services run.
class Director : public play::Director {
 public:
  // `rogue`: one of the hosts ignores the limits.
  Director(std::string server, play::TemporaryDirectory directory, bool rogue)
      : play::Director(std::move(server), std::move(directory)), rogue_(rogue) {}

 private:
  bool play() override;
  bool begin();
  bool stop_bad_release();
  bool let_go_on();
  bool close_window();
  bool cut_power();
  bool finish();
  bool sum_up() override;

  void hear(const std::string& who, const std::string& line) override;
  bool on_end(const std::string& who) override;
  void update() override;

  bool start_host(const std::string& name);
  // Cuts the power of a host whose upgrade is between `percent` and 50 % done. Returns false if
  // there is no such host now.
  bool cut_power_at(int percent);
  bool wait_for_upgraded(int hosts);
  // Until no host has been under way for a while.
  bool wait_for_standstill();

  // Runs an action of run_operator(). True: it succeeded.
  bool operate(const std::string& action);
  // True: the store's history shows no broken promise.
  bool ask_witness();

  const bool rogue_;
  bool witness_objects_ = false;
  Fleet fleet_;
  std::map<std::string, play::StoryTime> starts_at_;  // hosts that are switched off, or boot
};

}  // namespace os_upgrade
