#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/fence.h"
#include "conclave/store/store.h"

namespace conclave::locks {

// A token names one acquisition of a lock: "<fence>-<lease-hex>-<nonce-hex>", the last two as in
// its key (session/turn/turn_key.h). It needs no quotes in a shell, a URL or YAML.
std::string token_of(const Guard& held);

// The key and the fence that the token stands for under `name`. Errors: invalid_argument.
Result<Guard> guard_of_token(std::string_view name, std::string_view token);

// Something to be done to a lock that is held, by whoever knows its key and fence.
struct TokenRequest {
  enum class Verb : std::uint8_t { detach, renew, release, downgrade };

  Verb verb = Verb::renew;
  Guard held{};
  Instant deadline{};
  LeaseId new_lease = 0;  // for detach: an id that was never used
  Duration ttl{};         // for detach
};

// Carries the request out, and calls `done` once. After detach and renew, the result is the time
// until which the lock is surely held. Only from the executor's tasks.
void start_token_call(Store& store, TokenRequest request, Handler<Instant> done);
// The same from any other thread. Blocks, `timeout` at most; sets the request's deadline.
Result<Instant> token_call(Store& store, TokenRequest request, Timeout timeout);

}  // namespace conclave::locks
