#pragma once

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "conclave/api_gateway/gateway_director.h"

namespace api_gateway {

// Plays the operator, and whatever kills processes.
class Director : public GatewayDirector {
 public:
  using GatewayDirector::GatewayDirector;

 private:
  bool play() override;
  bool begin();
  bool release();
  bool kill_backends();
  bool kill_store_leader();
  bool sum_up() override;

  void hear(const std::string& who, const std::string& line) override;
  bool on_end(const std::string& who) override;
  void update() override;

  bool start_backends(int count);
  bool start_grpc_client();
  void hear_call(const std::string& line);
  // Waits until both gateways and the gRPC client send to all backends that should get requests,
  // and to no others.
  bool wait_for_gateways();

  int backends_begun_ = 0;
  std::map<std::string, std::string> backends_;  // the addresses of those that serve, by name
  Names expected_;                               // backends that should get requests
  Names leaving_;
  std::vector<play::StoryTime> deaths_noticed_after_;

  std::map<std::string, std::string> grpc_backends_;  // names, by address
  std::deque<std::string> last_called_;               // names
  int calls_answered_ = 0;
  int calls_interrupted_ = 0;
  int calls_lost_ = 0;
  int calls_at_risk_ = 0;  // one for each backend that has just been killed
};

}  // namespace api_gateway
