#include "conclave/api_gateway/gateway_director.h"

#include <algorithm>
#include <csignal>
#include <cstddef>
#include <cstdlib>
#include <sstream>

#include <unistd.h>

#include "conclave/api_gateway/gateway.h"
#include "conclave/play/lines.h"

namespace api_gateway {

GatewayDirector::~GatewayDirector() {
  for (const std::string& name : gateways_) stage().child(name).signal(SIGTERM);
  const play::StoryTime end = now() + play::StoryTime(3000);
  const auto runs = [this](const std::string& name) { return stage().child(name).is_running(); };
  while (std::ranges::any_of(gateways_, runs) && now() < end) stage().listen(play::StoryTime(20));
}

bool GatewayDirector::start_store(int members) {
  if (!start_servers(members)) return false;
  // setenv() is safe, since this process has one thread.
  ::setenv("CONCLAVE_ENDPOINTS", endpoint().c_str(), 1);  // NOLINT(concurrency-mt-unsafe)
  return true;
}

bool GatewayDirector::start_gateway() {
  const std::string number = std::to_string(gateways_.size() + 1);
  const std::string name = "nginx-" + number;
  const conclave::Result<int> port = play::free_port();
  if (!port) return fail(port.error().message);
  const auto gateway = Gateway::make(stage().directory() / name, nginx_, *port);
  if (!gateway) return fail(gateway.error().message);
  if (!run("render", gateway->render_once())) return fail("there is no configuration for nginx");
  if (!checked(stage().start(name, gateway->run()))) return false;
  gateways_.push_back(name);
  addresses_.push_back(gateway->address());
  if (!wait_for(name + " listens", [&] { return play::accepts_connections(gateway->address()); })) {
    return false;
  }
  return checked(stage().start("gateway-" + number, gateway->keep_rendering()));
}

bool GatewayDirector::start_load() {
  return checked(stage().start_role("load", {"load", addresses_.front(), addresses_.back()}));
}

bool GatewayDirector::wait_for_requests(int more) {
  const int enough = traffic_.answered() + more;
  return wait_for("requests are answered", [&] { return traffic_.answered() >= enough; });
}

bool GatewayDirector::hear_traffic(const std::string& who, const std::string& line) {
  if (who == "load") {
    if (const auto request = decode(line)) traffic_.see(*request);
    return true;
  }
  if (!line.starts_with(kSendsTo)) return false;
  std::istringstream words(line.substr(sizeof(kSendsTo) - 1));
  Names& names = sends_to_[who];
  names.clear();
  for (std::string name; words >> name;) names.insert(name);
  return true;
}

void GatewayDirector::show_lost_requests() {
  constexpr std::size_t kShown = 5;
  const std::vector<std::string>& lost = traffic_.lost();
  for (std::size_t i = 0; i < std::min(lost.size(), kShown); ++i) screen().text(lost[i]);
}

std::string default_nginx() {
  const std::string unpacked = play::own_directory() + "/../peers/usr/sbin/nginx";
  return ::access(unpacked.c_str(), X_OK) == 0 ? unpacked : "/usr/sbin/nginx";
}

}  // namespace api_gateway
