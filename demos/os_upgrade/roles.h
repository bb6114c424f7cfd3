#pragma once

#include <string>

namespace os_upgrade {

// Each function is the main function of one process, and returns its exit status.

// A host's web server. It reports "serves" once it listens at `address`.
int run_web_server(const std::string& address);

// A host's health check. 0: the web server at `address` has answered a request.
int run_health_check(const std::string& address);

// Reads the store's history, and says whether it shows a broken limit. 0: it shows none.
int run_witness(const std::string& endpoint);

struct Options {
  std::string server{};  // the store's program
  std::string nginx{};   // empty: there is no gateway, and no requests are sent
  bool rogue = false;    // one host upgrades without a permit
  bool drains = true;
};

// Plays the whole rollout.
int run_director(const Options& options);

}  // namespace os_upgrade
