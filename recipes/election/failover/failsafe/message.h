#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/clock.h"

namespace conclave::election {

// What a leader and a peer say to each other, in one datagram. An answer repeats `run` and
// `asked_at` of its question.
//
// A copy achieves nothing. The secret ties a message to one time in office, and `run` to one
// process of the peer.
//
// A peer takes only questions that are later than the last one. A promise counts from
// `asked_at`, however late it arrives.
struct FailsafeMessage {
  enum class Kind : std::uint8_t {
    request = 1,  // for a promise
    probe = 2,    // the leader has the cluster, and only tests the way to the peer
    promise = 3,
    refusal = 4,   // also answers a probe
    position = 5,  // `run` is the position that the leader cannot store; it gets no answer
  };
  // A version, the three fields, and an HMAC-SHA256 of these.
  static constexpr std::size_t kBytes = 1 + 1 + 8 + 8 + 32;

  Kind kind = Kind::refusal;
  std::int64_t run = 0;  // of the peer
  Instant asked_at{};    // on the leader's clock

  bool is_question() const { return kind == Kind::request || kind == Kind::probe; }
  std::string seal(std::string_view secret) const;
  // nullopt: the bytes were not sealed with that secret.
  static std::optional<FailsafeMessage> open(std::string_view bytes, std::string_view secret);
};

struct Datagram {
  std::string to;  // Peer::address
  std::string bytes;
};

// Makes a secret, as text, from which neither `seed` nor the secret of another `number` follows.
std::string derive_secret(std::string_view seed, std::uint64_t number);

}  // namespace conclave::election
