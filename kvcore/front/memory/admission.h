#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <utility>

#include <boost/intrusive/list.hpp>

#include "conclave/front/memory/memory_budget.h"

namespace conclave::front {

// A request with at least this many bytes on the wire counts as long. Long requests and compressed
// requests must wait for Resource::input and Resource::time.
inline constexpr std::size_t kLongRequestBytes = 64 << 10;

// What a call may have to wait for.
enum class Resource {
  input,     // memory for a long request
  time,      // processor time for inflating and decoding, which is limited in each loop turn
  response,  // space in the connection's ResponseWindow
};

// A call that can wait for a Resource. Call stop_waiting() on the loop's thread before destruction.
class Waiter : public boost::intrusive::list_base_hook<
                   boost::intrusive::tag<Waiter>,
                   boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
 public:
  using Hook =
      boost::intrusive::list_base_hook<boost::intrusive::tag<Waiter>,
                                       boost::intrusive::link_mode<boost::intrusive::auto_unlink>>;

  // Called when the call has been granted the resource that it was waiting for.
  virtual void on_admitted(Resource resource) = 0;

 protected:
  ~Waiter() = default;
  bool is_waiting() const { return Hook::is_linked(); }
  void stop_waiting() { Hook::unlink(); }
};

// Limits a connection's concurrent calls whose responses may be large and cannot wait for memory.
// These are writes, and all reads through a proxy. Each call reserves an estimate that is based on
// recent responses. The estimate starts high, and falls with each small response.
class ResponseWindow {
 public:
  bool is_open(const BudgetShare& share) const;
  // Reserves the estimated size of a response, but at least `bytes_min`. Returns the amount.
  std::uint64_t reserve(std::uint64_t bytes_min);
  void release(std::uint64_t reserved_bytes, std::uint64_t response_bytes);

 private:
  std::uint64_t expected_bytes_ = 1 << 20;
  std::uint64_t reserved_bytes_ = 0;
};

// The state that the calls of one connection share. It may outlive the connection, as the calls do.
// Only `share` and `pages` may be used outside the event loop's thread.
struct Client {
  explicit Client(std::shared_ptr<MemoryBudget> budget) : share(std::move(budget)) {}

  using Waiters = boost::intrusive::list<Waiter, boost::intrusive::base_hook<Waiter::Hook>,
                                         boost::intrusive::constant_time_size<false>>;

  BudgetShare share;
  ResponseWindow window;
  std::array<Waiters, 3> waiters;  // one queue for each Resource
  bool needs_login = false;        // if true, serve the client only while authentication is on
  bool is_queued = false;          // true while this client is in Admission's queue
  int translations = 0;            // the JSON translations that are running on other threads
  std::atomic<int> pages{0};       // the unfinished requests for health and metrics pages
};

// Admits waiting calls as memory and processor time become available. Connections take turns, and
// each connection's calls keep their order. Use this class only on the event loop's thread.
class Admission {
 public:
  // Returns true if the call may proceed at once. Otherwise, on_admitted() is called later.
  bool admit(const std::shared_ptr<Client>& client, Waiter& waiter, Resource resource);
  // Charges the bytes that inflating or decoding has produced to this iteration's time budget.
  void spend(std::uint64_t bytes) { spent_bytes_ += bytes; }

  // Call this once in each turn of the event loop. Returns true if it has admitted a waiting call.
  bool begin_turn();
  bool has_waiters() const { return !clients_.empty(); }

 private:
  bool allows(const Client& client, Resource resource) const;
  bool admit_waiters(Client& client);

  std::deque<std::shared_ptr<Client>> clients_;  // the clients that have waiting calls
  std::uint64_t spent_bytes_ = 0;
};

}  // namespace conclave::front
