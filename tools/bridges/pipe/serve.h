#pragma once

#include <chrono>
#include <functional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/client/client.h"

// Offers the recipes as JSON lines on standard input and output. README.md describes the protocol.
namespace conclave::pipe_bridge {

struct ServeOptions {
  ClientOptions client{};
  std::chrono::seconds ttl{10};
  std::string release{};  // the version of Conclave
  // Validates a name, such as a lock's. Fails if that name would not give mutual exclusion.
  std::function<Result<void>(const std::string& name)> check_name{};
  // Adds advice to an error of the operation `op` on the lock, election or service `name`.
  std::function<Error(Error error, const std::string& op, const std::string& name)> explain{};
};

// Serves requests until the input ends or the parent exits. Fails if Client::connect() fails.
Result<void> serve(ServeOptions options);

}  // namespace conclave::pipe_bridge
