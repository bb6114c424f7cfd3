#include "conclave/transport/direct/direct_hub.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>

#include "conclave/base/os/resources.h"

namespace conclave::transport {
namespace {

constexpr std::chrono::milliseconds kLivenessIntervalMin{10};
constexpr std::chrono::milliseconds kLivenessIntervalMax{500};
// A caller that is silent this long is passed to gRPC, since a Prober waits for gRPC's first bytes.
constexpr std::chrono::milliseconds kCallerSilenceMax{500};

}  // namespace

DirectHub::DirectHub(DirectConnection::KeepAlive keep_alive,
                     std::chrono::milliseconds opening_timeout)
    : keep_alive_(keep_alive),
      opening_timeout_(opening_timeout),
      epoll_(std::make_shared<const UniqueFd>(needed_descriptor(epoll_create1(EPOLL_CLOEXEC)))),
      wake_(needed_descriptor(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK))) {
  thread_ = std::thread([this] { run(); });
}

void DirectHub::stop() {
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(stopping_, true)) return;
    new_attempts_.clear();
  }
  eventfd_write(wake_.get(), 1);
  thread_.join();
}

void DirectHub::answer(UniqueFd connection, PassOn pass_on) {
  const auto find = [this](const std::string& name) { return find_ticket(name); };
  begin({.opening = Opening::answer(std::move(connection), find),
         .begun = Clock::now(),
         .pass_on = std::move(pass_on)});
}

void DirectHub::dial(const SocketAddress& address, Ticket ticket, Dialled done) {
  begin({.opening = Opening::dial(address, std::move(ticket)),
         .begun = Clock::now(),
         .done = std::move(done)});
}

void DirectHub::begin(Attempt attempt) {
  const std::lock_guard lock(mutex_);
  if (stopping_) return;
  new_attempts_.push_back(std::move(attempt));
  eventfd_write(wake_.get(), 1);
}

Ticket DirectHub::issue_ticket(bool has_tls) {
  Ticket ticket = Ticket::draw(has_tls);
  const std::lock_guard lock(mutex_);
  issued_.emplace(ticket.name, Issued{ticket});
  return ticket;
}

std::optional<Ticket> DirectHub::find_ticket(const std::string& name) {
  const std::lock_guard lock(mutex_);
  const auto found = issued_.find(name);
  return found == issued_.end() ? std::nullopt : std::optional(found->second.ticket);
}

// Holds the lock throughout, because the caller's reply to the acceptance triggers redeem().
void DirectHub::accept(Opening& opening) {
  const std::lock_guard lock(mutex_);
  const auto found = issued_.find(opening.ticket().name);
  if (found != issued_.end() && opening.accept()) found->second.accepted = opening.take_socket();
}

DirectSocket DirectHub::redeem(const Ticket& ticket) {
  const std::lock_guard lock(mutex_);
  auto issued = issued_.extract(ticket.name);
  return issued.empty() ? DirectSocket() : std::move(issued.mapped().accepted);
}

std::shared_ptr<DirectConnection> DirectHub::add(DirectSocket socket,
                                                 DirectConnection::Settings settings) {
  const std::lock_guard lock(mutex_);
  const std::uint64_t number = ++last_number_;
  return connections_[number] = std::make_shared<DirectConnection>(
             std::move(socket), std::move(settings), epoll_, number);
}

void DirectHub::close(DirectConnection& connection) {
  connection.close();
  const std::lock_guard lock(mutex_);
  connections_.erase(connection.number());
}

void DirectHub::receive() {
  std::array<epoll_event, 32> events;
  const int count = epoll_wait(epoll_->get(), events.data(), events.size(), 0);
  for (int i = 0; i < count; ++i) {
    const epoll_event& event = events[static_cast<std::size_t>(i)];
    const std::uint64_t number = event.data.u64;
    std::shared_ptr<DirectConnection> connection;
    {
      const std::lock_guard lock(mutex_);
      const auto found = connections_.find(number);
      if (found == connections_.end()) continue;
      connection = found->second;
    }
    connection->on_ready(event.events);
  }
}

void DirectHub::set_lent(bool is_lent) {
  if (is_lent_.exchange(is_lent) != is_lent) eventfd_write(wake_.get(), 1);
}

void DirectHub::run() {
  const std::chrono::milliseconds pause =
      std::clamp(std::min(keep_alive_.ping_interval, keep_alive_.ping_timeout) / 4,
                 kLivenessIntervalMin, kLivenessIntervalMax);
  std::list<Attempt> attempts;
  Clock::time_point next_check = Clock::now() + pause;
  while (true) {
    if (wait(attempts, next_check)) receive();
    {
      const std::lock_guard lock(mutex_);
      if (stopping_) return;
      attempts.splice(attempts.end(), new_attempts_);
    }
    for (auto next = attempts.begin(); next != attempts.end();) {
      next = proceed(*next) ? std::next(next) : attempts.erase(next);
    }
    if (Clock::now() < next_check) continue;
    // Count only `pause`, not the real time, so that peers are not blamed if this process stalls.
    check_liveness(pause);
    next_check = Clock::now() + pause;
  }
}

// Returns whether this thread has to read the inbox.
bool DirectHub::wait(std::list<Attempt>& attempts, Clock::time_point until) {
  std::vector<pollfd> polled{{wake_.get(), POLLIN, 0}, {is_lent_ ? -1 : descriptor(), POLLIN, 0}};
  polled.reserve(polled.size() + attempts.size());
  for (const Attempt& attempt : attempts) {
    polled.push_back({attempt.opening.fd(), attempt.opening.events(), 0});
    until = std::min(until, deadline_of(attempt));
  }
  const auto wait_ms = std::chrono::ceil<std::chrono::milliseconds>(until - Clock::now()).count();
  poll(polled.data(), polled.size(), static_cast<int>(std::max<std::int64_t>(wait_ms, 0)));
  eventfd_t ignored = 0;
  if (polled[0].revents != 0) eventfd_read(wake_.get(), &ignored);
  std::size_t position = 2;
  for (Attempt& attempt : attempts) attempt.is_ready = polled[position++].revents != 0;
  return polled[1].revents != 0;
}

DirectHub::Clock::time_point DirectHub::deadline_of(const Attempt& attempt) const {
  return attempt.begun + (attempt.opening.is_silent() ? kCallerSilenceMax : opening_timeout_);
}

// Returns true if the attempt to connect is not finished yet.
bool DirectHub::proceed(Attempt& attempt) {
  using State = Opening::State;
  Opening& opening = attempt.opening;
  State state = attempt.is_ready ? opening.proceed() : State::pending;
  if (state == State::pending) {
    if (Clock::now() < deadline_of(attempt)) return true;
    state = opening.is_silent() ? State::foreign : State::failed;
  }
  if (attempt.done) {
    attempt.done(state == State::opened ? opening.take_socket() : DirectSocket());
  } else if (state == State::foreign) {
    // Duplicate the descriptor, since the Opening closes the original.
    const int copy = fcntl(opening.fd(), F_DUPFD_CLOEXEC, 0);
    if (copy >= 0) attempt.pass_on(copy);
  } else if (state == State::opened) {
    accept(opening);
  }
  return false;
}

// Reads first, because the thread that borrowed the inbox may be blocked while the peers are fine.
void DirectHub::check_liveness(std::chrono::milliseconds passed) {
  receive();
  std::map<std::uint64_t, std::shared_ptr<DirectConnection>> all;
  {
    const std::lock_guard lock(mutex_);
    all = connections_;
  }
  for (const auto& [number, connection] : all) connection->check_liveness(passed, keep_alive_);
}

}  // namespace conclave::transport
