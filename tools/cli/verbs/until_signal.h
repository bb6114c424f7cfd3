#pragma once

#include <functional>
#include <stop_token>
#include <utility>

#include "conclave/cli/verbs/context.h"
#include "conclave/runner/supervisor/signals.h"

namespace conclave::cli {

// A function that returns an exit status. It must return soon after `stop` is requested.
using StoppableWork = std::function<int(Client& client, const std::stop_token& stop)>;

// Connects, and calls `work` with a token that fires when a termination signal arrives. Returns the
// exit status of `work`, unless a signal has arrived: then the process dies by that signal once
// `work` has returned. Call this while the process has only one thread.
inline int run_until_signal(const Arguments& arguments, const StoppableWork& work) {
  // This may prompt for a password, so it runs before signals are blocked: ^C must end the prompt.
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

// Returns 0 if `done` succeeded or a stop was requested. Otherwise reports the error with fail().
inline int exit_status_of(const Result<void>& done, const std::stop_token& stop) {
  return done || stop.stop_requested() ? 0 : fail(done.error());
}

}  // namespace conclave::cli
