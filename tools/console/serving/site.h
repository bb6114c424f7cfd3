#pragma once

#include <functional>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/console/reading/informer.h"
#include "conclave/console/serving/access.h"
#include "conclave/http/server.h"

namespace conclave::console {

struct SiteOptions {
  ClientOptions store{};  // its user is ignored: visitors bring their own
  AccessRules access{};
  InformerOptions source{};  // the site sets is_anonymous and on_change for each viewer
  std::string title{};
  std::string color{};
  // Makes a line for the user's shell from the words after `conclave`.
  std::function<std::string(const std::vector<std::string>& words, const std::string& user)>
      command_line{};
  std::function<void(const std::string& line)> log{};  // of each action; on any thread
  // Until this is true, a visitor's certificate may be revoked, so visitors see only an outage.
  std::function<bool()> knows_revocations = [] { return true; };
};

// Serves the console until a stop is requested. `on_start` gets its address, and returns whether to
// go on. Errors: those of http::Server and Client::connect().
Result<void> serve(const http::ServerOptions& listener, SiteOptions options,
                   const std::stop_token& stop, const std::function<bool(const Url&)>& on_start);

}  // namespace conclave::console
