#pragma once

#include <chrono>
#include <functional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/client/client.h"

// The recipes as lines of JSON on standard input and output. README.md has the protocol.
namespace conclave::pipe_bridge {

struct ServeOptions {
  ClientOptions client{};
  std::chrono::seconds ttl{10};
  std::string release{};  // of this program
  // Refuses a name under which holders would not exclude whom they seem to.
  std::function<Result<void>(const std::string& name)> check_name{};
  // Adds advice to the error of the operation `op` on the lock, election or service `name`.
  std::function<Error(Error error, const std::string& op, const std::string& name)> explain{};
};

// Serves until the input ends or the parent process is gone, and then releases everything.
// Errors: those of Client::connect().
Result<void> serve(ServeOptions options);

}  // namespace conclave::pipe_bridge
