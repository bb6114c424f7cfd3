#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/failover/stored/history.h"

namespace conclave::election {

// One process of a candidate that uses failsafe mode.
struct Peer {
  std::string candidate{};  // the candidate's identity, which survives restarts
  std::string address{};    // numeric HOST:PORT
  std::int64_t run = 0;     // differs for each process

  // Two processes of one candidate share an address, so they cannot run at the same time.
  bool is_same_candidate(const Peer& other) const {
    return candidate == other.candidate && address == other.address;
  }
  friend bool operator==(const Peer&, const Peer&) = default;
};

// Why failsafe mode is off. The numbers are stored, so they must not change.
enum class FailsafeFault : std::uint8_t {
  none = 0,
  lacks_flag = 1,   // the candidate named in Roster::subject has no --failsafe
  has_command = 2,  // the leader runs a COMMAND, which cannot be given a new fencing token
  alone = 3,
  silent = 4,  // Roster::subject is the address that does not answer
};

// The list of peers that a leader in failsafe mode asks to promise not to lead. It is stored
// without a lease. The leader cannot change the list once its own queue key is gone.
struct Roster {
  TermId term = 0;
  std::string secret{};  // authenticates the messages; new after each demotion
  Duration ttl{};        // how long a peer's promise not to lead lasts
  Peer leader{};
  std::vector<Peer> peers{};  // if empty, the leader relies on its lease alone
  FailsafeFault fault = FailsafeFault::none;
  std::string subject{};
  std::int64_t re_elections = 0;  // how many earlier terms have had this secret

  // The id is never 0, and stays the same when the peers change.
  std::int64_t id() const;
  // Whether `candidate` is the leader or a peer, even if it has restarted since this was written.
  bool lists(const Peer& candidate) const;
  // Whether this very process is the leader or a peer.
  bool lists_process(const Peer& process) const;

  std::string encode() const;
  static std::optional<Roster> decode(std::string_view value);
  friend bool operator==(const Roster&, const Roster&) = default;
};

}  // namespace conclave::election
