#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/result.h"
#include "conclave/election/leader.h"
#include "conclave/session/fence.h"
#include "conclave/session/handler.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"

namespace conclave::session {
class Claim;
}

// Reads and writes a leader's published state. KEYS.md has the format, and README.md the design.
namespace conclave::election {

inline std::string state_key(std::string_view name) {
  return std::string(roots::kElections) + session::encode_part(name) + "/state";
}

inline std::string state_key_of(std::string_view queue_key) {
  return state_key(queue_key.substr(0, queue_key.rfind('/')));
}

// Returns the transaction that publishes `state` for the leader that `guard` identifies. If it
// arrives late, after the term has ended or a higher `counter` was written, it changes nothing.
Txn state_write(const Guard& guard, LeaseId lease, std::uint64_t counter, std::string state);

// Parses the state key's value, `stored`. Returns nullopt unless `leader` wrote it in this term.
std::optional<std::string> state_of(const Leader& leader, std::string_view stored);

// See Leadership::publish() and Leadership::async_publish().
Result<void> publish(const std::shared_ptr<session::Claim>& turn, std::string state);
void async_publish(const std::shared_ptr<session::Claim>& turn, std::string state,
                   AsyncOptions options, Handler<void> done);

}  // namespace conclave::election
