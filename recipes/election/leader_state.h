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

// The state that a leader publishes. KEYS.md has its format, and README.md the reasons for it.
namespace conclave::election {

inline std::string state_key(std::string_view name) {
  return std::string(roots::kElections) + session::encode_part(name) + "/state";
}

// The same for the election in which `queue_key` is a candidate's key.
inline std::string state_key_of(std::string_view queue_key) {
  return state_key(queue_key.substr(0, queue_key.rfind('/')));
}

// The write that publishes `state` for the term of `guard`. It has no effect after that term, or
// after a write with a higher `counter`, so it may arrive at any time.
Txn state_write(const Guard& guard, LeaseId lease, std::uint64_t counter, std::string state);

// The state in the key's value, if `leader` has published it in its present term.
std::optional<std::string> state_of(const Leader& leader, std::string_view stored);

// See Leadership::publish() and Leadership::async_publish().
Result<void> publish(const std::shared_ptr<session::Claim>& turn, std::string state);
void async_publish(const std::shared_ptr<session::Claim>& turn, std::string state,
                   AsyncOptions options, Handler<void> done);

}  // namespace conclave::election
