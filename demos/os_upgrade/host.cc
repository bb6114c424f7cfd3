#include <chrono>
#include <string>
#include <thread>

#include "conclave/api_gateway/http.h"
#include "conclave/os_upgrade/roles.h"
#include "conclave/play/report.h"

// The web server knows nothing of Conclave. The commands in commands.cc register and drain it.

namespace os_upgrade {

int run_web_server(const std::string& address) {
  const auto server = api_gateway::HttpServer::listen(address);
  if (!server) {
    play::report("error", server.error().message);
    return 1;
  }
  play::report("serves");
  server->serve([] {
    // The work takes so long that a server in service nearly always has a request to lose.
    std::this_thread::sleep_for(std::chrono::milliseconds(150));
    return std::string("hello");
  });
  return 0;
}

int run_health_check(const std::string& address) {
  return api_gateway::post(address, std::chrono::seconds(5)).status == 200 ? 0 : 1;
}

}  // namespace os_upgrade
