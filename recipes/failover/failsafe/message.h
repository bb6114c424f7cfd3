#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/clock.h"

namespace conclave::election {

// One datagram between a leader and a peer. A response repeats the request's `run` and `asked_at`.
//
// Replaying a message has no effect. The signing secret changes after each demotion, `run` names
// one process of the peer, and a peer ignores a request unless it is the newest so far. A peer's
// promise not to lead is timed from `asked_at`, however late the response arrives.
struct FailsafeMessage {
  enum class Kind : std::uint8_t {
    request = 1,  // asks the peer to promise not to lead
    probe = 2,    // the leader can reach the cluster, and only tests that the peer answers
    promise = 3,
    refusal = 4,   // the peer gives no promise; also the response to a probe
    position = 5,  // `run` carries the leader's replication position; no response is sent
  };
  // A datagram has a version byte, the three fields below, and an HMAC-SHA256 of all that.
  static constexpr std::size_t kBytes = 1 + 1 + 8 + 8 + 32;

  Kind kind = Kind::refusal;
  std::int64_t run = 0;  // identifies the peer's process
  Instant asked_at{};    // on the leader's clock

  bool is_question() const { return kind == Kind::request || kind == Kind::probe; }
  std::string seal(std::string_view secret) const;
  // Returns nullopt unless the bytes were signed with `secret`.
  static std::optional<FailsafeMessage> open(std::string_view bytes, std::string_view secret);
};

struct Datagram {
  std::string to;  // the recipient's numeric HOST:PORT
  std::string bytes;
};

// Derives a printable secret that reveals neither `seed` nor the secret of any other `number`.
std::string derive_secret(std::string_view seed, std::uint64_t number);

}  // namespace conclave::election
