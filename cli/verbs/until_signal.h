#pragma once

#include <functional>
#include <stop_token>
#include <utility>

#include "conclave/cli/verbs/context.h"
#include "conclave/runner/supervisor/signals.h"

namespace conclave::cli {

// Connects, and calls `run` with a token that a signal stops. After such a signal the process ends
// by it, once `run` has returned. Otherwise returns the exit status.
inline int run_until_signal(
    const Arguments& arguments,
    const std::function<Result<void>(Client&, const std::stop_token&)>& run) {
  // This may ask for a password, which ^C must be able to end.
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  const Signals signals(/*with_command=*/false);
  StopOnSignal stop(signals);
  const Result<void> done = [&]() -> Result<void> {
    auto client = Client::connect(std::move(*options));
    if (!client) return client.error();
    return run(*client, stop.token());
  }();
  const int status = done || stop.token().stop_requested() ? 0 : fail(done.error());
  if (const auto signal = stop.finish()) die_by(*signal);
  return status;
}

}  // namespace conclave::cli
