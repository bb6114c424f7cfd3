#pragma once

#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/os/resolver.h"
#include "conclave/base/result.h"

namespace conclave {

// Calls resolve_host() on a few threads, so that a name server that hangs holds up nothing else.
// The C library cannot end a lookup early, so the destructor does not wait for lookups. There is no
// thread while no lookup runs. Thread-safe; only await_responses() blocks.
class HostLookups {
 public:
  struct Answer {
    std::string host;
    Result<std::vector<SocketAddress>> addresses;
    Instant at;

    // Name servers rotate their records, so this picks the same address from any order: the lowest
    // by its text, and IPv4 first. Errors: those of `addresses`; not_found.
    Result<std::string> lowest_ip() const;
  };

  // The arguments are those of resolve_host().
  explicit HostLookups(std::uint16_t port = 0, int flags = 0);
  ~HostLookups();
  HostLookups(const HostLookups&) = delete;
  HostLookups& operator=(const HostLookups&) = delete;

  // An urgent lookup goes to the front of the queue.
  void ask(std::string host, bool is_urgent = false);
  std::vector<Answer> take_responses() { return await_responses(BootClock::now(), {}); }
  // Waits for at least one result, and takes all results. Returns none at the deadline or a stop.
  std::vector<Answer> await_responses(Instant deadline, const std::stop_token& stop);
  // Whether a lookup waits or runs, or an answer has not been taken.
  bool is_busy() const;

 private:
  struct Shared;
  std::shared_ptr<Shared> shared_;  // with the threads, which may outlive this object
};

}  // namespace conclave
