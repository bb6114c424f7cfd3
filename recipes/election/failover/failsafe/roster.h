#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/election/failover/stored/memory.h"

namespace conclave::election {

// One process of a candidate that has the failsafe mode.
struct Peer {
  std::string candidate{};  // see candidate_id()
  std::string address{};    // numeric HOST:PORT
  std::int64_t run = 0;     // differs for each process

  // Two such processes never run together, because only one can listen on the address.
  bool is_same_candidate(const Peer& other) const {
    return candidate == other.candidate && address == other.address;
  }
  friend bool operator==(const Peer&, const Peer&) = default;
};

// Why a leader could not outlast an outage of the cluster. The numbers are stored.
enum class FailsafeFault : std::uint8_t {
  none = 0,
  lacks_flag = 1,   // Roster::subject is that candidate
  has_command = 2,  // a COMMAND cannot be given a new fence
  alone = 3,
  silent = 4,  // Roster::subject is the address that does not answer
};

// Whom the leader of one term would ask for promises. It is the value of Keys::roster, which has no
// lease. It is written only while that term's key exists, so it is final once the key is gone.
struct Roster {
  TermId term = 0;
  std::string secret{};  // authenticates the messages; new after each demotion
  Duration ttl{};        // the length of a promise
  Peer leader{};
  std::vector<Peer> peers{};  // empty: the leader relies on no promise
  FailsafeFault fault = FailsafeFault::none;
  std::string subject{};
  std::int64_t re_elections = 0;  // how many earlier terms have had this secret

  // Never 0. It stays the same when the peers change.
  std::int64_t id() const;
  // Whether the leader or a peer is that candidate, in whichever process.
  bool lists(const Peer& candidate) const;

  std::string encode() const;
  // nullopt: another client has written the value.
  static std::optional<Roster> decode(std::string_view value);
  friend bool operator==(const Roster&, const Roster&) = default;
};

}  // namespace conclave::election
