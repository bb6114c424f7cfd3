#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "conclave/base/check.h"
#include "conclave/client/blocking.h"
#include "conclave/client/call_kind.h"
#include "conclave/client/client.h"
#include "conclave/client/core/core.h"
#include "conclave/client/grpc/grpc_channel.h"
#include "conclave/client/grpc/loop.h"

namespace conclave {

// A Client's loop thread, and the StoreCore that runs on it with its transport.
struct Client::Impl {
  explicit Impl(ClientOptions given) : options(std::move(given)) {}
  ~Impl();

  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  // Runs `start` as a task and blocks until it has called `done`.
  template <class T>
  Result<T> await(const CallOptions& call, CallKind kind,
                  std::function<void(Instant deadline, Store::Done<T> done)> start) {
    CONCLAVE_CHECK(!loop.on_loop_thread(), "a blocking call from a task of the client's own loop");
    if (!loop.runs_here()) return forked_child_error();
    // Without this check the loop could send the request before the wait notices the stop.
    if (call.stop.stop_requested()) return Error{Errc::cancelled, "stopped before it was sent"};
    const Instant deadline = loop.now() + call.timeout.value_or(options.request_timeout);
    const auto answer = std::make_shared<client::Answer<T>>();
    const auto bell = std::make_shared<guests::Bell>(loop);
    loop.run_or_post([answer, bell, deadline, start = std::move(start)] {
      if (!answer->begin()) return;
      start(deadline, [answer, bell](Result<T> result) {
        answer->set(std::move(result));
        bell->ring();
      });
    });
    {
      const std::stop_callback on_stop(call.stop, [&bell] { bell->ring(); });
      bell->wait();
    }
    const Errc if_under_way = kind == CallKind::write ? Errc::unknown_outcome : Errc::cancelled;
    return answer->wait(call.stop, if_under_way);
  }

  ClientOptions options;
  client::LoopExecutor loop;
  std::unique_ptr<client::GrpcChannelFactory> channels;
  std::unique_ptr<client::StoreCore> core;  // only the loop's tasks use it
};

}  // namespace conclave
