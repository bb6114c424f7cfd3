#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "conclave/base/result.h"
#include "conclave/bench/load/event_loop.h"
#include "conclave/client/core/channel.h"
#include "conclave/client/core/core.h"
#include "conclave/store/executor.h"

namespace conclave::bench {

// The recipes' clock and tasks, on the load generator's loop.
class LoopTasks final : public Executor {
 public:
  explicit LoopTasks(EventLoop& loop) : loop_(loop) {}
  // Drops the tasks that have not run.
  ~LoopTasks() override;
  LoopTasks(const LoopTasks&) = delete;
  LoopTasks& operator=(const LoopTasks&) = delete;

  Instant now() const override { return BootClock::now(); }
  void post(Task task) override { add(TimePoint(), std::move(task)); }
  TimerId run_at(Instant when, Task task) override;
  void cancel(TimerId timer) override;

 private:
  TimerId add(TimePoint when, Task task);

  EventLoop& loop_;
  std::map<TimerId, EventLoop::TimerId> timers_;
  TimerId last_ = 0;
};

// Counts what recipes have sent to the store: calls, and requests on the stream of watches.
// Renewals of leases do not count, since they depend on the time alone.
struct RequestCount {
  std::int64_t calls = 0;
  std::int64_t watches = 0;  // begun and ended
};

// The client of one process that uses recipes: the same client as users have, on the generator's
// connections instead of gRPC's, which take several times as much processor time.
//
// Caveat: it must not be destroyed inside EventLoop::run().
class RecipeClient {
 public:
  // Connects to a port of this machine. Blocks until connected. `count` must outlive the client.
  static Result<std::unique_ptr<RecipeClient>> connect(EventLoop& loop, std::uint16_t port,
                                                       std::uint64_t seed, RequestCount& count);

  ~RecipeClient();
  RecipeClient(const RecipeClient&) = delete;
  RecipeClient& operator=(const RecipeClient&) = delete;

  Store& store() { return *store_; }

 private:
  class Channels;
  RecipeClient(EventLoop& loop, RequestCount& count);

  LoopTasks tasks_;
  std::unique_ptr<Channels> channels_;
  std::unique_ptr<client::StoreCore> store_;
};

}  // namespace conclave::bench
