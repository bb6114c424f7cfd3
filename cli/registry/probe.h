#pragma once

#include <string>
#include <string_view>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"

namespace conclave::cli {

// Where to check that a process is healthy. http://HOST[:PORT][/PATH]: a GET has to return a status
// from 200 to 399; tcp://HOST:PORT: connecting has to succeed.
struct ProbeTarget {
  std::string host{};
  std::string port{};
  std::string path{};  // empty: only connect

  // Errors: invalid_argument.
  static Result<ProbeTarget> parse(std::string_view url);
};

// Runs the check. Blocks for `timeout` at most, or longer if a host name has to be resolved.
// Errors: io, with the reason.
Result<void> probe(const ProbeTarget& target, Duration timeout);

}  // namespace conclave::cli
