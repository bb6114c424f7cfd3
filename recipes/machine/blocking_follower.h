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

// Reports that the cluster is unreachable or refuses requests, or that it has recovered.
struct Reachability {
  std::optional<Error> problem;  // nullopt if the cluster has recovered
};
using FollowUpdate = std::variant<Loaded, Advanced, Reachability>;

// Runs a PrefixFollower on the store's executor, and calls `on_update` there for each update. It
// retries after every error. To stop on a permanent error, check the problem with is_transient().
//
// Threads: any. `on_update` must not destroy the follower, and is not called once the destructor
// has returned. Lifetime: the Store must outlive the follower.
class AsyncFollower {
 public:
  AsyncFollower(Store& store, FollowOptions options, std::function<void(FollowUpdate)> on_update);
  ~AsyncFollower();
  AsyncFollower(const AsyncFollower&) = delete;
  AsyncFollower& operator=(const AsyncFollower&) = delete;

  // Each of these runs the PrefixFollower method of the same name on the executor.
  void start();
  void pause();
  void resume();
  void reload();

 private:
  class Host;
  std::shared_ptr<Host> host_;
};

// An AsyncFollower for a thread that blocks until the next update. It starts at once. If 10,000
// updates are queued, it pauses its watch until the thread has taken them all.
//
//   BlockingFollower follower(store, FollowOptions::of_prefix("config/"));
//   while (const std::optional<FollowUpdate> update = follower.next(stop)) apply(*update);
//
// Threads: one at a time, but not the executor's. Lifetime: the Store must outlive the follower.
class BlockingFollower {
 public:
  BlockingFollower(Store& store, FollowOptions options);

  // Returns the next update, even after the deadline if one is queued. Returns nullopt if none
  // arrives by `deadline`, on the executor's clock, or if a stop is requested.
  std::optional<FollowUpdate> next(const std::stop_token& stop,
                                   std::optional<Instant> deadline = std::nullopt);
  void reload() { follower_.reload(); }

 private:
  void push(FollowUpdate update);

  const Executor& executor_;
  Inbox<FollowUpdate> inbox_;
  std::atomic<std::size_t> waiting_ = 0;  // never less than the number of updates in the inbox
  std::atomic<bool> paused_ = false;
  AsyncFollower follower_;  // declared last, because it calls push() until it is destroyed
};

}  // namespace conclave::machine
