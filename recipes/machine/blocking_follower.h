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

// Watches a range of keys with a PrefixFollower, and calls `on_update` on the executor's thread. It
// retries after every error. A caller that wants to give up can check errors with is_transient().
//
// Any thread may call the methods. `on_update` must not destroy this object, and is not called once
// the destructor has returned. The Store must outlive this object.
class AsyncFollower {
 public:
  AsyncFollower(Store& store, FollowOptions options, std::function<void(FollowUpdate)> on_update);
  ~AsyncFollower();
  AsyncFollower(const AsyncFollower&) = delete;
  AsyncFollower& operator=(const AsyncFollower&) = delete;

  void start();
  void pause();
  void resume();
  void reload();

 private:
  class Host;
  std::shared_ptr<Host> host_;
};

// Watches a range of keys, and queues the updates for a thread that calls next(). The constructor
// starts the first read. If 10,000 updates pile up, the watch is paused until the queue is empty.
//
//   BlockingFollower follower(store, FollowOptions::of_prefix("config/"));
//   while (const std::optional<FollowUpdate> update = follower.next(stop)) apply(*update);
//
// Use it from one thread at a time, never from the executor's thread. The Store must outlive it.
class BlockingFollower {
 public:
  BlockingFollower(Store& store, FollowOptions options);

  // Blocks until an update is queued, and returns it. Returns nullopt if the queue is still empty
  // when a stop is requested or when the executor's clock reaches `deadline`.
  std::optional<FollowUpdate> next(const std::stop_token& stop,
                                   std::optional<Instant> deadline = std::nullopt);
  void reload() { follower_.reload(); }

 private:
  void push(FollowUpdate update);

  const Executor& executor_;
  Inbox<FollowUpdate> inbox_;
  std::atomic<std::size_t> waiting_ = 0;  // counts the updates in inbox_; may be briefly too high
  std::atomic<bool> paused_ = false;
  AsyncFollower follower_;  // declared last, because it calls push() until it is destroyed
};

}  // namespace conclave::machine
