#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "conclave/base/error.h"
#include "conclave/base/random.h"
#include "conclave/client/core/connections.h"
#include "conclave/client/core/endpoints.h"
#include "conclave/client/core/outage.h"
#include "conclave/client/core/retry_delays.h"
#include "conclave/store/timer.h"

namespace conclave::client {

// Finds an endpoint that can be reached. While the endpoint in use has no connection, the dialer
// tries all of them: that one first, each next one kStagger later or as soon as the one before has
// failed. The first that answers becomes the one in use. Endpoints that have failed are tried again
// as long as a request waits: within a quarter of a second at first, and less often once none has
// answered for some seconds, since each attempt takes milliseconds of processor time. A new request
// does not wait for the end of such a longer pause.
//
// A load balancer may pass a connection to a frozen member. So while an attempt has no answer, the
// dialer starts spare attempts to the same endpoint. The earlier attempts go on, since the endpoint
// may only be far away.
//
// Threads: the executor's tasks.
class Dialer {
 public:
  using WaiterId = std::uint64_t;  // 0: none

  // Long enough to connect within a building, and too short for a person to notice.
  static constexpr Duration kStagger = std::chrono::milliseconds(50);

  // How many attempts to connect to one endpoint may be unanswered at a time.
  static constexpr int kOpenDialsMax = 8;

  // `monitor` may be null.
  Dialer(Executor& executor, Endpoints& endpoints, Random& random,
         ClientMonitor* monitor = nullptr);

  // Whether the endpoint in use has a connection.
  bool connected() const { return endpoints_->channel(endpoints_->current()).connected(); }
  // Calls `ready` once, as a task, when the endpoint in use has a connection, however long that
  // takes.
  WaiterId wait(std::function<void()> ready);
  // Does nothing if `ready` has been called already, or for 0.
  void cancel(WaiterId waiter);
  // The reason why there is no connection yet.
  Error failure() const;
  // A search that is under way begins anew, with the new rotation.
  void endpoints_changed();

  // Calls and streams report to these two what has become of their requests.
  Connections& connections() { return connections_; }
  ClientMonitor* monitor() { return monitor_; }  // may be null

 private:
  struct Line {
    int open_dials = 0;
    bool dialing = false;  // no attempt has ended since the newest attempt began
    Instant spare_at{};    // when to start a spare attempt, if `dialing` is still true
    Timer spare_timer;
    Timer retry_timer;
    Backoff backoff = kConnectBackoff;
    Instant short_pause_ends_at{};
  };

  void begin();
  void dial_next();
  void dial(Endpoints::Index index);
  void answered(Endpoints::Index index, const CallStatus& status);
  void report_failure(Endpoints::Index index, const CallStatus& status);
  void dial_at(Instant when, Endpoints::Index index);
  void call_waiters();
  void stop();

  Executor* executor_;
  Endpoints* endpoints_;
  Random* random_;
  ClientMonitor* monitor_;
  Connections connections_;

  bool searching_ = false;
  std::map<WaiterId, std::function<void()>> waiters_;
  WaiterId next_waiter_ = 1;
  std::deque<Line> lines_;               // by endpoint
  std::vector<Endpoints::Index> order_;  // of this search
  std::size_t begun_ = 0;                // how many of them it has tried
  Timer stagger_timer_;
  std::string last_failure_;
  Outage outage_{std::chrono::seconds(30)};  // no endpoint answers
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::client
