#include "conclave/front/connections/connections.h"

#include <algorithm>
#include <utility>

namespace conclave::front {
namespace {

constexpr std::chrono::milliseconds kCarePause{500};
constexpr std::chrono::milliseconds kClosePause{5};
// Memory that another thread frees does not wake the loop, so waiting calls look for it this often.
constexpr std::chrono::milliseconds kAdmissionPause{5};
// Clients need a moment to move to another member. So they are served until no call has come for
// kQuiet, or at the latest until after kQuietPatience.
constexpr std::chrono::milliseconds kQuiet{30};
constexpr std::chrono::milliseconds kQuietPatience{500};
// How long clients may take to read their last answers.
constexpr std::chrono::milliseconds kReadPatience{500};

}  // namespace

void Connections::start() {
  loop_.after_each_turn([this] { return after_turn(); });
  look_after_regularly();
}

void Connections::look_after_regularly() {
  loop_.timers().at(loop_.timers().now() + kCarePause, [this] {
    look_after();
    look_after_regularly();
  });
}

void Connections::look_after() {
  calls_->sweep();
  for (auto next = open_.begin(); next != open_.end();) (next++)->look_after();
  const MemoryUsage& held = calls_->budget->held();
  calls_->counts.held_bytes = held.counted() + held.overcommitted();
  const bool is_under_pressure = calls_->budget->take_pressure();
  // Before the eviction, at which another thread could take the overcommit.
  const auto is_slow_overcommitter = [](const Connection& connection) {
    return connection.usage().is_slow && connection.usage().held->overcommitted() > 0;
  };
  calls_->budget->choose_next_overcommit(is_under_pressure &&
                                         std::ranges::any_of(open_, is_slow_overcommitter));
  if (is_under_pressure) evict(choose_slow_clients);
}

Time Connections::after_turn() {
  // The first of many watchers that share a response was charged before the others had it.
  if (calls_->budget->is_exceeded()) {
    for (Connection& connection : open_) connection.recount();
  }
  const bool has_evicted = calls_->budget->is_exceeded() && evict(choose_over_budget);
  if (calls_->admission.begin_turn() || has_evicted) return {};
  return calls_->admission.has_waiters() ? loop_.timers().now() + kAdmissionPause : Time::max();
}

bool Connections::evict(Choice choose) {
  std::vector<Connection*> connections;
  std::vector<ConnectionUsage> usages;
  for (Connection& connection : open_) {
    if (connection.is_over()) continue;
    connections.push_back(&connection);
    usages.push_back(connection.usage());
  }
  const std::vector<std::size_t> chosen = choose(usages, calls_->budget->bytes_max());
  for (const std::size_t position : chosen) connections[position]->evict();
  return !chosen.empty();
}

void Connections::add(std::unique_ptr<Socket> socket, const Service& service, bool needs_login) {
  const std::uint64_t open = calls_->counts.open();
  if (open >= open_max_ && open - open_max_ >= service.extra_connections) return turn_away();
  const int fd = socket->fd();
  auto connection = std::make_unique<Connection>(loop_, std::move(socket), service, calls_->counts,
                                                 cut_log_, calls_->budget);
  if (needs_login) connection->demand_login();
  open_.push_back(*connection);
  loop_.watch(fd, std::move(connection));
}

void Connections::turn_away() {
  calls_->counts.cut(Cut::too_many);
  const Time now = loop_.timers().now();
  if (!calls_->hooks.on_shortage || now < quiet_until_) return;
  quiet_until_ = now + std::chrono::minutes(1);
  calls_->hooks.on_shortage(
      "new connections are closed, because --max-connections=" + std::to_string(open_max_) +
      " is reached; look for a client that leaks connections");
}

void Connections::close(std::chrono::milliseconds patience, Closed closed) {
  closed_ = std::move(closed);
  patience_ = patience;
  closing_ = Closing::sending_away;
  last_call_at_ = loop_.timers().now();
  step_ends_ = last_call_at_ + kQuietPatience;
  for (auto next = open_.begin(); next != open_.end();) (next++)->send_away();
  close_on();
}

void Connections::close_on() {
  while (is_step_done()) {
    if (closing_ == Closing::closing_connections) {
      for (auto next = open_.begin(); next != open_.end();) (next++)->stop_answered();
      for (auto next = open_.begin(); next != open_.end();) (next++)->end();
      return closed_.entirely();
    }
    begin_next_step();
  }
  loop_.timers().at(loop_.timers().now() + kClosePause, [this] { close_on(); });
}

bool Connections::is_step_done() {
  const Time now = loop_.timers().now();
  if (now >= step_ends_) return true;
  if (closing_ == Closing::answering_calls) return calls_->empty();
  if (closing_ == Closing::closing_connections) return open_.empty();
  if (calls_received_ != calls_->received()) last_call_at_ = now;
  calls_received_ = calls_->received();
  return now - last_call_at_ >= kQuiet;
}

void Connections::begin_next_step() {
  const Time now = loop_.timers().now();
  if (closing_ == Closing::sending_away) {
    closing_ = Closing::answering_calls;
    if (closed_.to_clients) closed_.to_clients();
    calls_->end_all();
    step_ends_ = now + patience_;
  } else {
    closing_ = Closing::closing_connections;
    calls_->give_up_all();
    for (auto next = open_.begin(); next != open_.end();) (next++)->go_away();
    step_ends_ = now + kReadPatience;
  }
}

}  // namespace conclave::front
