#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/os/condition_variable.h"
#include "conclave/base/timeout.h"
#include "conclave/client/call_kind.h"
#include "conclave/client/client.h"
#include "conclave/client/core/cluster_check.h"
#include "conclave/client/core/core.h"
#include "conclave/client/core/settings_check.h"
#include "conclave/client/grpc/grpc_channel.h"
#include "conclave/client/grpc/loop.h"
#include "conclave/store/async_call.h"
#include "conclave/store/reply.h"

namespace conclave {
namespace client {

// A queue of items for a thread that waits for the loop thread. Once it has ended and is empty,
// next() returns its last result again and again. Thread-safe.
template <class T>
class Mailbox {
 public:
  void push(T item) {
    {
      const std::lock_guard lock(mutex_);
      items_.push_back(std::move(item));
    }
    ready_.notify_one();
  }

  void end(Result<T> last) {
    {
      const std::lock_guard lock(mutex_);
      if (!last_) last_.emplace(std::move(last));
    }
    ready_.notify_all();
  }

  // `executor` runs the tasks that push the items.
  Result<T> next(const Executor& executor, const std::stop_token& stop,
                 std::optional<std::chrono::milliseconds> timeout) {
    if (!executor.runs_here()) return forked_child_error();
    const Duration length = timeout ? Timeout(*timeout).length() : Timeout::kLongest;
    std::unique_lock lock(mutex_);
    const auto ready = [this] { return !items_.empty() || last_.has_value(); };
    const bool would_wait = !ready() && length > Duration::zero() && !stop.stop_requested();
    if (would_wait && executor.runs_on_this_thread()) return own_thread_error();
    const bool came = ready_.wait_for(lock, stop, length, ready);
    if (!came) {
      if (stop.stop_requested()) return Error{Errc::cancelled, "stopped while waiting"};
      return Error{Errc::timed_out, "nothing came before the timeout"};
    }
    if (items_.empty()) return *last_;
    T item = std::move(items_.front());
    items_.pop_front();
    return item;
  }

 private:
  std::mutex mutex_;
  StoppableConditionVariable ready_;
  std::deque<T> items_;  // guarded by mutex_, as is last_
  std::optional<Result<T>> last_;
};

}  // namespace client

// A Client's loop thread, and the StoreCore that runs on it with its transport.
struct Client::Impl {
  explicit Impl(ClientOptions given) : options(std::move(given)) {}

  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  // Runs `start(deadline, done)` as a task, and blocks until it has called `done`.
  template <class T, class Start>
  Result<T> await(const CallOptions& call, CallKind kind, Start start) {
    if (auto refusal = refuse_blocking(call)) return *std::move(refusal);
    const auto reply = std::make_shared<Reply<Result<T>>>(loop);
    const Instant deadline = deadline_of(call);
    loop.run_or_post([reply, deadline, start = std::move(start)]() mutable {
      if (!reply->begin()) return;
      start(deadline, [reply](Result<T> result) { reply->set(std::move(result)); });
    });
    return reply->wait(
        loop, {.deadline = deadline, .stop = call.stop, .is_write = kind == CallKind::write});
  }

  // Like await(), but calls the user's `handler` instead of blocking.
  template <class T, class Start>
  void begin(const CallOptions& call, CallKind kind, Start start, Store::Done<T> handler) {
    call_with_handler<T>(loop, call.stop, code_after_stop(kind),
                         std::bind_front(std::move(start), deadline_of(call)), std::move(handler));
  }

  // Makes the `start` of a call from a method of the core and its arguments before the deadline.
  template <class Method, class... Arguments>
  auto bind(Method method, Arguments... arguments) const {
    return [store = core.get(), method, ... arguments = std::move(arguments)](Instant deadline,
                                                                              auto done) mutable {
      (store->*method)(std::move(arguments)..., deadline, std::move(done));
    };
  }

  std::optional<Error> refuse_blocking(const CallOptions& call) const {
    if (!loop.runs_here()) return forked_child_error();
    if (loop.runs_on_this_thread()) return own_thread_error();
    // Without this check the loop could send the request before the wait notices the stop.
    if (call.stop.stop_requested()) return Error{Errc::cancelled, "stopped before it was sent"};
    return std::nullopt;
  }

  Instant deadline_of(const CallOptions& call) const {
    return Timeout(call.timeout.value_or(options.request_timeout)).deadline_from(loop.now());
  }
  static Errc code_after_stop(CallKind kind) {
    return kind == CallKind::write ? Errc::unknown_outcome : Errc::cancelled;
  }

  // Begins the checks of the given endpoints, in place of any former ones. Runs on the loop.
  void start_checks();

  // The Client's share. Handles may have others, which keep only the memory.
  std::shared_ptr<Impl> self;
  ClientOptions options;
  std::mutex endpoints_mutex;
  std::vector<std::string> endpoints;  // a copy of the core's, guarded by endpoints_mutex
  client::LoopExecutor loop;
  std::unique_ptr<client::GrpcChannelFactory> channels;
  // Only the loop's tasks use these three.
  std::unique_ptr<client::StoreCore> core;
  std::unique_ptr<client::ClusterCheck> cluster_check;    // may be null
  std::unique_ptr<client::SettingsCheck> settings_check;  // likewise
};

}  // namespace conclave
