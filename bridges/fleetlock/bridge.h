#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/metrics.h"
#include "conclave/fleetlock/protocol.h"
#include "conclave/http/monitoring.h"
#include "conclave/http/server.h"
#include "conclave/http/thread_pool.h"
#include "conclave/rollout/rollout.h"

namespace conclave::fleetlock {

// With the time for the store's answers, it stays below the 25 s that some clients wait.
inline constexpr std::chrono::seconds kLongPollMax(20);

struct ServeOptions {
  std::vector<std::string> groups{};  // that are served; empty: all
  Duration long_poll = kLongPollMax;
  http::ServerOptions listener{};
  http::OperatorLog log{};  // is informed of each permit that is given or given back
};

// Serves FleetLock from standing rollouts. Each answer is read from the store.
//
// Caveat: a permit that is given just as its client leaves stays with that id, which gets it when
// it asks again. To take it back would be wrong if the host has asked another bridge meanwhile.
//
// Threads: handle() on the server's. Stop the server before destroying this; the destructor then
// waits for the calls to the store that are under way.
class Bridge {
 public:
  Bridge(Store& store, ServeOptions options) : store_(store), options_(std::move(options)) {}

  void handle(const http::Request& request, const http::Reply& reply);
  void add_metrics(MetricsText& text) const;

 private:
  struct Job;
  void ask(const std::shared_ptr<Job>& job);
  void answer(const Job& job, const Result<RolloutAdmission>& asked);
  void release(const Job& job);
  void warn_of_own_zone(const std::string& group);

  Store& store_;
  const ServeOptions options_;
  std::atomic<std::uint64_t> given_ = 0;
  std::atomic<std::uint64_t> returned_ = 0;
  struct ZoneCheck {
    Instant next{};
    std::int64_t warned_revision = 0;  // of the plan
  };
  std::mutex mutex_;
  std::map<std::string, ZoneCheck> zone_checks_;  // by group; protected by mutex_
  // Apart, so that hosts which wait never hold up one that gives its permit back. A host for whose
  // long poll there is no thread is refused at once, which the protocol allows.
  http::ThreadPool polls_{256, 0};
  http::ThreadPool asks_{16, 20'000};
  http::ThreadPool releases_{16, 20'000};
};

// Runs the whole bridge until a stop is requested. Errors: those of http::Server.
Result<void> serve(Store& store, const ServeOptions& options, const std::stop_token& stop);

}  // namespace conclave::fleetlock
