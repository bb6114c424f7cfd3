#include "conclave/client/core/connections.h"

#include <algorithm>
#include <utility>

#include "conclave/client/core/verdict.h"

namespace conclave::client {
namespace {

// The minimum time between two reconnects of a client, on average over its endpoints. During an
// election all members refuse all clients, and each new connection costs a handshake.
constexpr Duration kLeastConnectionLife = std::chrono::milliseconds(200);
// The minimum time between reconnects if a call has timed out while other calls were answered.
constexpr Duration kLeastBusyConnectionLife = std::chrono::seconds(10);
// A client with several endpoints can try the others, so it keeps its connections for the time that
// an election usually takes.
constexpr Duration kElectionTime = std::chrono::seconds(2);

constexpr std::string_view kSilentMember = "the member has not answered in time";

}  // namespace

Connections::Connections(const Executor& executor, Endpoints& endpoints, Random& random,
                         ClientMonitor* monitor)
    : executor_(&executor),
      endpoints_(&endpoints),
      random_(&random),
      monitor_(monitor),
      states_(endpoints.index_end()) {}

void Connections::endpoints_changed() {
  states_.resize(endpoints_->index_end());
  for (const Endpoints::Index former : std::exchange(rotation_, endpoints_->rotation())) {
    if (endpoints_->is_in_rotation(former)) continue;
    forget(former);
    endpoints_->channel(former).close_connection();
  }
}

void Connections::leave(Endpoints::Index endpoint) {
  forget(endpoint);
  endpoints_->channel(endpoint).abandon_connection();
}

ConnectionId Connections::current(Endpoints::Index endpoint) const {
  return {endpoint, endpoint < states_.size() ? states_[endpoint].number : 0};
}

bool Connections::is_current(ConnectionId connection) const {
  return connection.number != 0 && connection.number == states_[connection.endpoint].number;
}

void Connections::note_answer(ConnectionId connection) {
  if (!is_current(connection)) return;
  State& state = states_[connection.endpoint];
  state.answered_at = executor_->now();
  state.silent_since = Instant::max();
  // A member without a Raft leader accepts connections, and serves some requests between refusals.
  if (state.is_up && !state.refusals.is_ongoing(state.answered_at)) state.give_ups.end();
  if (std::exchange(state.is_up, true)) return;
  state.has_reported_failed_dial = false;
  const bool is_reconnection = std::exchange(state.was_ever_up, true);
  if (monitor_ == nullptr) return;
  if (std::exchange(state.is_end_untold, false)) return monitor_->count_reconnection();
  monitor_->connected(endpoints_->name(connection.endpoint), is_reconnection);
}

void Connections::note_failure(ConnectionId connection, const CallStatus& status) {
  if (!is_current(connection)) return;
  if (is_member_unfit(status)) {
    Outage& refusals = states_[connection.endpoint].refusals;
    const Instant now = executor_->now();
    refusals.note_failure(now);
    if (endpoints_->size() > 1 && refusals.length(now) < kElectionTime) return;
    give_up(connection.endpoint, "the member cannot serve requests (" + status.message + ")");
  } else if (!endpoints_->channel(connection.endpoint).connected()) {
    note_end(connection.endpoint, "the connection has broken (" + status.message + ")");
  }
}

bool Connections::note_timeout(ConnectionId connection, Instant sent_at) {
  if (!is_current(connection)) return false;
  State& state = states_[connection.endpoint];
  const Instant now = executor_->now();
  // Add up the timeouts of short calls. Otherwise a client with short deadlines never reconnects.
  if (sent_at >= state.answered_at) state.silent_since = std::min(state.silent_since, sent_at);
  const bool is_silent = state.silent_since <= now - kStallTime;
  // Other calls were answered, so this call is probably just slow. But a member that is cut off
  // also answers some calls, such as serializable reads.
  const bool is_worth_a_try =
      sent_at <= now - kStallTime && state.given_up_at <= now - kLeastBusyConnectionLife;
  return (is_silent || is_worth_a_try) && give_up(connection.endpoint, kSilentMember);
}

void Connections::note_silence(ConnectionId connection) {
  if (is_current(connection)) give_up(connection.endpoint, kSilentMember);
}

void Connections::note_dial(Endpoints::Index endpoint, bool is_spare) {
  Channel& channel = endpoints_->channel(endpoint);
  if (states_[endpoint].is_up && (is_spare || !channel.connected())) {
    note_end(endpoint, channel.connected() ? kSilentMember : "the connection has broken");
  }
  if (is_spare) channel.abandon_connection();
}

void Connections::note_failed_dial(Endpoints::Index endpoint, const std::string& message) {
  State& state = states_[endpoint];
  // A spare attempt may fail after another attempt has succeeded.
  if (state.is_up || std::exchange(state.has_reported_failed_dial, true)) return;
  state.is_end_untold = false;
  if (monitor_ != nullptr) monitor_->could_not_connect(endpoints_->name(endpoint), message);
}

// Returns false, and keeps the connection, if the previous connection was given up too recently.
bool Connections::give_up(Endpoints::Index endpoint, std::string_view why) {
  State& state = states_[endpoint];
  const Instant now = executor_->now();
  bad_members_.note_failure(now);
  if (now < state.keep_until) return false;
  state.given_up_at = now;
  state.keep_until = now + std::max(kLeastConnectionLife * static_cast<int>(endpoints_->size()),
                                    bad_members_.pause(now, *random_));
  if (state.is_up) {
    state.is_end_untold = state.give_ups.is_ongoing(now);
    state.give_ups.note_failure(now);
  }
  note_end(endpoint, why);
  endpoints_->channel(endpoint).abandon_connection();
  return true;
}

void Connections::note_end(Endpoints::Index endpoint, std::string_view why) {
  if (forget(endpoint) && !states_[endpoint].is_end_untold && monitor_ != nullptr) {
    monitor_->disconnected(endpoints_->name(endpoint), why);
  }
}

// Returns whether the connection was up.
bool Connections::forget(Endpoints::Index endpoint) {
  State& state = states_[endpoint];
  ++state.number;
  state.silent_since = Instant::max();
  return std::exchange(state.is_up, false);
}

}  // namespace conclave::client
