#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "conclave/api_gateway/traffic.h"
#include "conclave/play/director.h"

namespace api_gateway {

// The common part of the demos that send requests through nginx to the instances of kService.
class GatewayDirector : public play::Director {
 public:
  // `nginx` is the gateways' program.
  GatewayDirector(std::string server, play::TemporaryDirectory directory, std::string nginx)
      : play::Director(std::move(server), std::move(directory)), nginx_(std::move(nginx)) {}
  // Stops the gateways with SIGTERM, because SIGKILL would leave their workers running.
  ~GatewayDirector() override;

 protected:
  using Names = std::set<std::string>;

  // Starts the store, and names it in the environment of all later processes.
  bool start_store(int members);
  // Starts one nginx, and the `conclave render` that configures it.
  bool start_gateway();
  // Starts this program in the role "load", which must call run_load().
  bool start_load();
  bool wait_for_requests(int more);
  // Takes a line of the load or of a gateway. Returns false for the line of any other process.
  bool hear_traffic(const std::string& who, const std::string& line);
  // Prints the first few of the requests that were lost.
  void show_lost_requests();

  // The ids of the instances in each gateway's configuration, by gateway.
  const std::map<std::string, Names>& sends_to() const { return sends_to_; }
  Traffic& traffic() { return traffic_; }

 private:
  const std::string nginx_;
  std::vector<std::string> gateways_;  // names of the nginx processes
  std::vector<std::string> addresses_;
  std::map<std::string, Names> sends_to_;
  Traffic traffic_;
};

// The nginx that `make demo` has unpacked, or else the path of an installed one.
std::string default_nginx();

}  // namespace api_gateway
