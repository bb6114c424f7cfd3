#pragma once

#include <chrono>
#include <functional>
#include <thread>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/client/client.h"

namespace conclave::client {

// Renews a lease after each third of its TTL, and blocks until `on_renewal` returns false. The
// first renewal may take `timeout`; later renewals are retried until the lease may have expired.
// Errors: those of Client::renew().
inline Result<void> keep_alive(Client& client, LeaseId lease, std::chrono::milliseconds timeout,
                               const std::function<bool(const Renewal&)>& on_renewal) {
  for (;;) {
    const Result<Renewal> renewal = client.renew(lease, {.timeout = timeout});
    if (!renewal) return renewal.error();
    if (!on_renewal(*renewal)) return {};
    timeout = std::chrono::ceil<std::chrono::milliseconds>(renewal->ttl - renewal->ttl / 3);
    std::this_thread::sleep_for(renewal->sent_at + renewal->ttl / 3 - BootClock::now());
  }
}

}  // namespace conclave::client
