#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>
#include <vector>

#include "conclave/base/random.h"
#include "conclave/client/core/client_monitor.h"
#include "conclave/client/core/endpoints.h"
#include "conclave/client/core/outage.h"
#include "conclave/store/executor.h"

namespace conclave::client {

// Names one connection to an endpoint. A request remembers the connection on which it was sent, so
// that its late failure is not blamed on a newer connection.
struct ConnectionId {
  Endpoints::Index endpoint = 0;
  std::uint64_t number = 0;  // 0: a failure of the request closes no connection
};

// Decides when to give up the connection to an endpoint. One address may stand for several members,
// as with a load balancer, so a new connection may reach a healthy member when the present one has
// no leader or is silent. Calls that are open on the old connection run to their end.
//
// This class also tells the monitor about connections that are made or lost. Of the connections
// that it abandons during a member's outage, it reports only the first. Always abandon a connection
// through this class, or its end would later be reported as a fault.
//
// Threads: the executor's tasks.
class Connections {
 public:
  // A server counts as frozen after this long without a response. An earlier timeout shows only
  // that the deadline was short.
  static constexpr Duration kStallTime = std::chrono::seconds(1);

  // `monitor` may be null.
  Connections(const Executor& executor, Endpoints& endpoints, Random& random,
              ClientMonitor* monitor);

  // Closes the connections to the endpoints that have left the rotation.
  void endpoints_changed();
  // Closes a connection that has not failed, without reporting a disconnect to the monitor.
  void leave(Endpoints::Index endpoint);

  // The connection that a request to this endpoint would use now.
  ConnectionId current(Endpoints::Index endpoint) const;
  bool is_current(ConnectionId connection) const;
  // Whether a connection was given up within the last few seconds.
  bool suspects_a_member() const { return bad_members_.is_ongoing(executor_->now()); }

  // The next four methods ignore a `connection` that has already been replaced.
  void note_answer(ConnectionId connection);
  void note_failure(ConnectionId connection, const CallStatus& status);
  // A call has had no answer since `sent_at`; it may merely be slow. Returns whether the connection
  // was given up.
  bool note_timeout(ConnectionId connection, Instant sent_at);
  // A request that a healthy member answers at once, such as a renewal, has had no answer.
  void note_silence(ConnectionId connection);

  // The Dialer calls this before each attempt to connect. `is_spare` means that an earlier attempt
  // is still unanswered, so the new attempt needs a separate connection.
  void note_dial(Endpoints::Index endpoint, bool is_spare);
  void note_failed_dial(Endpoints::Index endpoint, const std::string& message);

 private:
  struct State {
    std::uint64_t number = 1;
    bool is_up = false;  // a server has answered on the current connection
    bool was_ever_up = false;
    bool has_reported_failed_dial = false;  // reset when a server answers
    Instant answered_at = Instant::min();
    // The send time of the oldest call that has timed out since the last response to any call.
    Instant silent_since = Instant::max();
    Instant given_up_at = Instant::min();  // of the previous connection
    Instant keep_until = Instant::min();
    Outage refusals{std::chrono::seconds(3)};  // by a member that cannot serve requests
    Outage give_ups{std::chrono::minutes(1)};  // ends when the member serves again
    bool is_end_untold = false;                // the monitor was not told of the last disconnect
  };

  bool give_up(Endpoints::Index endpoint, std::string_view why);
  void note_end(Endpoints::Index endpoint, std::string_view why);
  bool forget(Endpoints::Index endpoint);

  const Executor* executor_;
  Endpoints* endpoints_;
  Random* random_;
  ClientMonitor* monitor_;
  std::vector<State> states_;               // by endpoint
  std::vector<Endpoints::Index> rotation_;  // at the last endpoints_changed()
  // Answers do not end this outage: a member without a leader still answers some requests.
  Outage bad_members_{std::chrono::seconds(5)};
};

}  // namespace conclave::client
