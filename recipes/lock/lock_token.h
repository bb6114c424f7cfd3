#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/fence.h"
#include "conclave/store/store.h"

namespace conclave::locks {

// Returns the token that identifies one acquisition of a lock: "<fence>-<lease-hex>-<nonce-hex>".
// The lease id and the nonce come from the key's name. A token needs no shell or URL quoting.
std::string token_of(const Guard& held);

// Returns the key and fence that `token` identifies in the lock `name`, or invalid_argument.
Result<Guard> guard_of_token(std::string_view name, std::string_view token);

// A request to change a held lock. Any process that knows the lock's key and fence can make it.
struct TokenRequest {
  enum class Verb : std::uint8_t { detach, renew, release, downgrade };

  Verb verb = Verb::renew;
  Guard held{};
  Instant deadline{};
  LeaseId new_lease = 0;  // only for detach; must be a lease id that has never been used
  Duration ttl{};         // only for detach
};

// Carries out the request, and calls `done` once. After detach and renew, the result is the time
// until which the lock is certainly held. Call this only on the executor's thread.
void start_token_call(Store& store, TokenRequest request, Handler<Instant> done);
// Like start_token_call(), but blocks the calling thread. `timeout` replaces `request.deadline`.
Result<Instant> token_call(Store& store, TokenRequest request, Timeout timeout);

}  // namespace conclave::locks
