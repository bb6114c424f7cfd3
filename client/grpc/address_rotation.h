#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "conclave/base/os/host_lookups.h"
#include "conclave/store/executor.h"

namespace conclave::client {

// Takes the addresses of a host name in turn. gRPC always connects to the first address that
// accepts, even if the member there has no leader, so a client has to choose another by itself.
//
// Threads: the executor's tasks. Destroying it ends its lookups without a callback.
class AddressRotation {
 public:
  // `ip` is empty if there is nothing to choose: the host has one address, or no lookup has
  // succeeded yet.
  using Done = std::function<void(const std::string& ip)>;

  // Clients should differ in `first_turn`, so that they do not all move to the same member.
  AddressRotation(Executor& executor, std::string host, Duration timeout, std::uint64_t first_turn);
  ~AddressRotation() { executor_.cancel(timer_); }
  AddressRotation(const AddressRotation&) = delete;
  AddressRotation& operator=(const AddressRotation&) = delete;

  // Resolves the name again, and calls `done` as a task. If the lookup fails, or takes longer than
  // `timeout` or 200 ms, the last known addresses are used. `done` must not destroy this object.
  void next(Done done);
  // Starts a lookup, unless one is running.
  void refresh();

 private:
  void take_responses();
  void poll(Instant deadline);

  Executor& executor_;
  std::string host_;
  Duration timeout_;
  std::uint64_t turn_;
  HostLookups lookups_;
  std::vector<std::string> ips_;  // from the last lookup that succeeded
  std::vector<Done> waiters_;
  Executor::TimerId timer_ = 0;
};

// The address for this turn, or "" if there are fewer than two. The order of `ips` does not matter,
// because name servers shuffle their answers.
std::string address_in_turn(std::vector<std::string> ips, std::uint64_t turn);

}  // namespace conclave::client
