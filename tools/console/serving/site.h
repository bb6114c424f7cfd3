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
  ClientOptions store{};  // how to connect; `user` is ignored, as visitors log in themselves
  AccessRules access{};
  InformerOptions source{};  // what to read; the site overrides is_anonymous and on_change
  std::string title{};
  std::string color{};
  // Formats the arguments of `conclave` as a command line that the user can paste into a shell.
  std::function<std::string(const std::vector<std::string>& words, const std::string& user)>
      command_line{};
  std::function<void(const std::string& line)> log{};  // logs each action, from any thread
  // Until this returns true, visitors get only an outage page, because the console cannot yet tell
  // whether their certificates are revoked.
  std::function<bool()> knows_revocations = [] { return true; };
};

// Serves the console until a stop is requested. `on_start` receives the console's URL, and returns
// false to stop at once. Returns any error of http::Server or Client::connect().
Result<void> serve(const http::ServerOptions& listener, SiteOptions options,
                   const std::stop_token& stop, const std::function<bool(const Url&)>& on_start);

}  // namespace conclave::console
