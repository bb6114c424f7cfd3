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

// A request of this size on the wire is long. It waits for Resource::input and Resource::time, and
// so does a compressed one.
inline constexpr std::size_t kLongRequestBytes = 64 << 10;

// What a call may have to wait for.
enum class Resource {
  input,     // memory for a long request
  time,      // this turn of the loop has inflated and decoded enough
  response,  // a place in the ResponseWindow
};

// A call that can wait. It must stop_waiting() on the loop's thread before it is destroyed.
class Waiter : public boost::intrusive::list_base_hook<
                   boost::intrusive::tag<Waiter>,
                   boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
 public:
  using Hook =
      boost::intrusive::list_base_hook<boost::intrusive::tag<Waiter>,
                                       boost::intrusive::link_mode<boost::intrusive::auto_unlink>>;

  // The call has what it waited for.
  virtual void on_admitted(Resource resource) = 0;

 protected:
  ~Waiter() = default;
  bool is_waiting() const { return Hook::is_linked(); }
  void stop_waiting() { Hook::unlink(); }
};

// Limits the calls of a connection whose responses may be long, and come whether there is room or
// not: those of writes, and all that a proxy gets. Each reserves as much as the last responses
// took. The first guess is high, and it falls with each short response.
class ResponseWindow {
 public:
  bool is_open(const BudgetShare& share) const;
  // Returns the reserved bytes, which are at least `bytes_min`.
  std::uint64_t reserve(std::uint64_t bytes_min);
  void release(std::uint64_t reserved_bytes, std::uint64_t response_bytes);

 private:
  std::uint64_t expected_bytes_ = 1 << 20;
  std::uint64_t reserved_bytes_ = 0;
};

// What the calls of one connection share. They may outlive the connection. Everything except
// `share` is for the loop's thread only.
struct Client {
  explicit Client(std::shared_ptr<MemoryBudget> budget) : share(std::move(budget)) {}

  using Waiters = boost::intrusive::list<Waiter, boost::intrusive::base_hook<Waiter::Hook>,
                                         boost::intrusive::constant_time_size<false>>;

  BudgetShare share;
  ResponseWindow window;
  std::array<Waiters, 3> waiters;  // by Resource
  bool needs_login = false;        // it is served only while authentication is on
  bool is_queued = false;          // in Admission
  int translations = 0;            // of JSON, on other threads
  std::atomic<int> pages{0};       // requests for pages that are not over
};

// Lets calls go on as memory and time allow. Connections take turns, and the calls of one keep
// their order. Pure; for the loop's thread only.
class Admission {
 public:
  // True: go on now. False: on_admitted() follows.
  bool admit(const std::shared_ptr<Client>& client, Waiter& waiter, Resource resource);
  // Counts the work of inflating and decoding, in bytes made.
  void spend(std::uint64_t bytes) { spent_bytes_ += bytes; }

  // Call it once in each turn of the loop. Returns whether a call went on.
  bool begin_turn();
  bool has_waiters() const { return !clients_.empty(); }

 private:
  bool allows(const Client& client, Resource resource) const;
  bool admit_waiters(Client& client);

  std::deque<std::shared_ptr<Client>> clients_;  // that have waiters
  std::uint64_t spent_bytes_ = 0;
};

}  // namespace conclave::front
