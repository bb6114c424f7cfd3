#include "conclave/runner/policies/election_wait.h"

#include <algorithm>
#include <utility>

#include "conclave/machine/actions.h"
#include "conclave/session/turn/claim_wait.h"

namespace conclave::runner {

ElectionWait::ElectionWait(Supervisor& supervisor, std::string name, std::string what)
    : supervisor_(supervisor),
      name_(std::move(name)),
      what_(std::move(what)),
      machine_(what_, supervisor.options().ttl, BootClock::now(), supervisor.options().timeout),
      queue_options_(supervisor.wait_options(machine_, {}).queue_options(name_)) {}

void ElectionWait::on_waiting(const std::string& key) {
  on_store_answers();
  key_ = key;
  show_place_at_ = {};
}

void ElectionWait::on_elected() {
  on_store_answers();
  key_.clear();
  was_elected_ = true;
}

void ElectionWait::on_store_answers() {
  fault_.reset();
  supervisor_.tell(machine_.on_session(BootClock::now()).notice);
}

bool ElectionWait::on_trouble(const Error& error) {
  const bool is_unreachable = error.code == Errc::unavailable;
  const bool is_refused_login =
      error.reason == ErrorReason::login_refused || error.reason == ErrorReason::login_required;
  // After other errors the candidate keeps its place, and only goes without its entry.
  const bool is_out_of_queue = is_unreachable || is_refused_login ||
                               error.code == Errc::session_lost || machine::is_store_full(error);
  if (!is_out_of_queue || was_elected_) return true;
  key_.clear();
  const WaitMachine::Step step = is_unreachable ? machine_.on_no_session(BootClock::now(), error)
                                                : machine_.on_no_turn(BootClock::now(), error);
  supervisor_.tell(step.notice);
  fault_ = step.error;
  return step.pause.has_value();
}

void ElectionWait::show_place() {
  if (!queue_options_.on_wait || key_.empty()) return;
  if (BootClock::now() < show_place_at_) return;
  const auto read = session::read_place(supervisor_.client(), name_, key_, place_.status.position);
  place_ = read ? *read : session::QueuePlace{};
  if (place_.status.position > 1) queue_options_.on_wait(place_.status);
  show_place_at_ = BootClock::now() + std::max<Duration>(queue_options_.status_interval,
                                                         session::status_lifetime(place_.keys));
}

Error ElectionWait::cause_of(const Error& error) const {
  return fault_ && machine::is_transient(error.code) ? *fault_ : error;
}

}  // namespace conclave::runner
