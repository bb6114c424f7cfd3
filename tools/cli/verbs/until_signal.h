#pragma once

#include <functional>
#include <stop_token>
#include <utility>

#include "conclave/cli/verbs/context.h"
#include "conclave/runner/supervisor/signals.h"

namespace conclave::cli {

// Work that returns its exit status, at the latest once a stop is requested.
using StoppableWork = std::function<int(Client& client, const std::stop_token& stop)>;

// Connects, and calls `work` with a token that a signal stops. After such a signal the process ends
// by it, once `work` has returned. Otherwise returns the exit status. Call it while the process has
// one thread.
inline int run_until_signal(const Arguments& arguments, const StoppableWork& work) {
  // This may ask for a password, which ^C must be able to end.
  auto options = client_options(arguments);
  if (!options) return fail(options.error());
  const Signals signals(/*with_command=*/false);
  StopOnSignal stop(signals);
  const int status = [&] {
    auto client = Client::connect(std::move(*options));
    return client ? work(*client, stop.token()) : fail(client.error());
  }();
  if (const auto signal = stop.finish()) die_by(*signal);
  return status;
}

// Prints the error of such work, unless it comes from the stop. Returns the exit status.
inline int exit_status_of(const Result<void>& done, const std::stop_token& stop) {
  return done || stop.stop_requested() ? 0 : fail(done.error());
}

}  // namespace conclave::cli
