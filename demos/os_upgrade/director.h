#pragma once

#include <map>
#include <string>
#include <utility>

#include "conclave/api_gateway/gateway_director.h"
#include "conclave/os_upgrade/commands.h"
#include "conclave/os_upgrade/fleet.h"
#include "conclave/os_upgrade/roles.h"

namespace os_upgrade {

// Plays the operator, and the machines on which the hosts' processes run.
class Director : public api_gateway::GatewayDirector {
 public:
  Director(const Options& options, play::TemporaryDirectory directory)
      : GatewayDirector(options.server, std::move(directory), options.nginx), options_(options) {}

 private:
  bool play() override;
  bool begin();
  bool stop_bad_release();
  bool start_good_release();
  bool lose_host();
  bool finish();
  bool sum_up() override;
  bool judge_service();

  void hear(const std::string& who, const std::string& line) override;
  bool on_end(const std::string& who) override;
  void update() override;

  // Starts the host's web server and registers it.
  bool boot(const Host& host);
  // Starts the host's part in the rollout, as its timer would.
  bool run_timer(const Host& host);
  // Kills all processes of the host.
  void switch_off(const std::string& name);
  std::string address_of(const Host& host) const;
  bool has_gateway() const { return !options_.nginx.empty(); }

  bool operate(const Command& command);
  // True: the store's history shows no broken promise.
  bool ask_witness();

  const Options options_;
  int port_ = 0;  // of every host's web server
  bool has_begun_ = false;
  bool witness_objects_ = false;
  Fleet fleet_;
  // When a host will next boot, and when its timer will next fire. The keys are the hosts' names.
  std::map<std::string, play::StoryTime> boots_at_;
  std::map<std::string, play::StoryTime> timer_at_;
};

}  // namespace os_upgrade
