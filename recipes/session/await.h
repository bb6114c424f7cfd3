#pragma once

#include <memory>
#include <stop_token>
#include <utility>

#include "conclave/machine/own_thread.h"
#include "conclave/store/caller_runs.h"
#include "conclave/store/reply.h"
#include "conclave/store/store.h"

namespace conclave::session {

// Runs `begin(set)` as a task and waits for the first call of set(value). T is a Result; in a
// forked child, where no task runs, it returns forked_child_error(), and in a completion handler
// own_thread_error().
//
// At `limit` it gives up. A task that has not begun by then is dropped, but one that has goes on.
// So with a limit, `begin` must not refer to the caller's stack.
template <class T, class Begin>
T await(Executor& executor, Begin begin, const WaitLimit& limit = {}) {
  if (!executor.runs_here()) return forked_child_error();
  if (machine::is_own_thread(executor)) return own_thread_error();
  const auto reply = std::make_shared<Reply<T>>();
  executor.post([reply, begin = std::move(begin)]() mutable {
    if (reply->begin()) begin([reply](T value) { reply->set(std::move(value)); });
  });
  // A thread of the library may get here while the user destroys the client.
  const std::stop_callback on_shutdown(executor.shutdown_token(),
                                       [&reply] { reply->set(forked_child_error()); });
  return reply->wait(executor, limit);
}

// Gives a result that is known already to a user's handler, under the rules of handler.h.
template <class T>
void post_result(Executor& executor, Store::Done<T> done, auto result) {
  if (!executor.runs_here()) return done(forked_child_error());
  executor.post([&executor, done = std::move(done), result = std::move(result)] {
    machine::mark_own_thread(executor);
    done(result);
  });
}

// Calls a method of the store with `args` and the deadline of `limit`, and waits for its response.
template <class T, class Method, class... Args>
Result<T> await_call(Store& store, const WaitLimit& limit, Method method, Args... args) {
  const auto call = [=, &store, deadline = limit.deadline](auto done) {
    (store.*method)(args..., deadline, std::move(done));
  };
  return await<Result<T>>(store.executor(), call, limit);
}

// Like await(), but faster. Only for tasks that lead to no user's code: see store/caller_runs.h.
template <class T, class Begin>
T await_inline(Store& store, Begin begin, const WaitLimit& limit) {
  Executor& executor = store.executor();
  if (!executor.runs_here()) return forked_child_error();
  if (machine::is_own_thread(executor)) return own_thread_error();
  const auto reply = std::make_shared<Reply<T>>(executor);
  caller_runs::run_or_post(store, [reply, begin = std::move(begin)]() mutable {
    if (reply->begin()) begin([reply](T value) { reply->set(std::move(value)); });
  });
  return reply->wait(executor, limit);
}

// Like await_inline(), for a task that gives something back. That task runs however late it is, so
// giving up means unknown_outcome.
template <class T = void, class Begin>
Result<T> await_giving_back(Store& store, Begin begin, Instant deadline, Duration slack,
                            const std::stop_token& stop = {}) {
  Executor& executor = store.executor();
  if (!executor.runs_here()) return forked_child_error();
  const auto reply = std::make_shared<Reply<Result<T>>>(executor);
  reply->begin();
  caller_runs::run_or_post(store, [reply, begin = std::move(begin)]() mutable {
    begin([reply](Result<T> result) { reply->set(std::move(result)); });
  });
  return reply->wait(executor,
                     {.deadline = deadline, .stop = stop, .is_write = true, .slack = slack});
}

}  // namespace conclave::session
