#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>

#include "conclave/base/result.h"
#include "conclave/store/store.h"

namespace conclave {

// An asynchronous call. Its handler runs once: on the result, a stop request or the shutdown.
template <class T>
struct PendingCall {
  void finish(Result<T> result) {
    if (const Store::Done<T> handler = std::exchange(done, nullptr)) handler(std::move(result));
  }

  Store::Done<T> done;
  std::optional<std::stop_callback<Executor::Task>> on_stop;
  std::optional<std::stop_callback<Executor::Task>> on_shutdown;
};

// Runs `start(finish)` as a task. When the task calls `finish`, the user's handler gets the result.
// If `stop` is requested or the executor ends first, the handler gets `if_in_flight`, and the
// result is dropped. Any thread may call this function.
template <class T, class Start>
void call_with_handler(Executor& executor, std::stop_token stop, Errc if_in_flight, Start start,
                       Store::Done<T> done) {
  if (!executor.runs_here()) return done(forked_child_error());
  const auto call = std::make_shared<PendingCall<T>>();
  call->done = std::move(done);
  executor.post(
      [&executor, call, stop = std::move(stop), if_in_flight, start = std::move(start)]() mutable {
        if (stop.stop_requested()) {
          return call->finish(Error{Errc::cancelled, "stopped before it was sent"});
        }
        const auto give_up = [weak = std::weak_ptr(call), if_in_flight] {
          const auto waiting = weak.lock();
          if (waiting) waiting->finish(Error{if_in_flight, "stopped while waiting for the answer"});
        };
        call->on_stop.emplace(stop, [&executor, give_up] { executor.post(give_up); });
        call->on_shutdown.emplace(executor.shutdown_token(), give_up);
        start([call](Result<T> result) { call->finish(std::move(result)); });
      });
}

}  // namespace conclave
