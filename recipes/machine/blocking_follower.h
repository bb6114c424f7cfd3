#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <variant>

#include "conclave/base/clock.h"
#include "conclave/base/error.h"
#include "conclave/machine/inbox.h"
#include "conclave/machine/prefix_follower.h"
#include "conclave/store/store.h"

namespace conclave::machine {

// The store has stopped answering, refuses the requests, or answers again.
struct Reachability {
  std::optional<Error> problem;  // nullopt: it answers again
};
using FollowUpdate = std::variant<Loaded, Advanced, Reachability>;

// Runs a PrefixFollower on the store's executor, and passes each update to `on_update` there. It
// never gives up; a caller that should end on a refusal checks is_transient() of the problem.
//
// Threads: any, but `on_update` must not destroy it. `on_update` is not called once the destructor
// has returned. Lifetime: the Store must outlive it.
class AsyncFollower {
 public:
  AsyncFollower(Store& store, FollowOptions options, std::function<void(FollowUpdate)> on_update);
  ~AsyncFollower();
  AsyncFollower(const AsyncFollower&) = delete;
  AsyncFollower& operator=(const AsyncFollower&) = delete;

  // Each posts the call of PrefixFollower that has its name.
  void start();
  void pause();
  void resume();
  void reload();

 private:
  class Host;
  std::shared_ptr<Host> host_;
};

// An AsyncFollower for a thread that waits for the updates. It starts at once. While 10,000 updates
// wait, the watch is paused.
//
//   BlockingFollower follower(store, FollowOptions::of_prefix("config/"));
//   while (const std::optional<FollowUpdate> update = follower.next(stop)) apply(*update);
//
// Threads: one at a time, and not the executor's. Lifetime: the Store must outlive it.
class BlockingFollower {
 public:
  BlockingFollower(Store& store, FollowOptions options);

  // Returns an update that is waiting even if the deadline has passed. nullopt: there is none by
  // `deadline`, on the executor's clock, or a stop is requested.
  std::optional<FollowUpdate> next(const std::stop_token& stop,
                                   std::optional<Instant> deadline = std::nullopt);
  void reload() { follower_.reload(); }

 private:
  void push(FollowUpdate update);

  const Executor& executor_;
  Inbox<FollowUpdate> inbox_;
  std::atomic<std::size_t> waiting_ = 0;  // never less than the number of updates in the inbox
  std::atomic<bool> paused_ = false;
  AsyncFollower follower_;  // last, since it calls push() until it is destroyed
};

}  // namespace conclave::machine
