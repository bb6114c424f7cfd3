#include "conclave/lock/detached_lock.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "conclave/base/text/numbers.h"
#include "conclave/lock/lock_token.h"
#include "conclave/machine/actions.h"
#include "conclave/session/await.h"
#include "conclave/session/store_calls.h"
#include "conclave/session/turn/claim_wait.h"
#include "conclave/session/turn/turn.h"

namespace conclave {
namespace {

using locks::TokenRequest;

constexpr Duration kDetachTimeout = std::chrono::seconds(10);
constexpr std::chrono::hours kDetachedTtlMax(8760);

// Derives the lease id from the key's name, so that we can find the lease after the key is deleted.
LeaseId detached_lease_of(const Guard& held) {
  const auto nonce =
      leading_integer<std::uint64_t>(held.key().substr(held.key().rfind('-') + 1), 16);
  return static_cast<LeaseId>((nonce >> 1) | 1);
}

// Moves a held lock's keys to a new lease. After a successful move, do not release `turn`, since
// that would delete the keys. If a delayed request recreates a key, the session removes it.
Result<DetachedLock> detach_turn(const std::shared_ptr<session::Claim>& turn, Duration ttl) {
  const Guard held = turn->guard();
  const Result<Instant> valid_until = locks::token_call(turn->store(),
                                                        {.verb = TokenRequest::Verb::detach,
                                                         .held = held,
                                                         .new_lease = detached_lease_of(held),
                                                         .ttl = ttl},
                                                        kDetachTimeout);
  if (valid_until) return DetachedLock{locks::token_of(held), held, *valid_until};
  const Error& error = valid_until.error();
  const Result<void> released = session::release(turn, std::chrono::seconds(2));
  if (error.code == Errc::unknown_outcome) {
    if (released) return Error{Errc::unavailable, error.message, error.reason};
    return Error{error.code,
                 error.message + "; it may be held with the token " + locks::token_of(held)};
  }
  return !released && released.error().code == Errc::session_lost ? released.error() : error;
}

Result<DetachedLock> acquire_detached(Session& session, const std::string& name,
                                      const DetachOptions& options, const AcquireOptions* wait) {
  if (options.ttl < std::chrono::seconds(1) || options.ttl > kDetachedTtlMax) {
    return Error{Errc::invalid_argument, "the TTL of a detached lock must be from 1 s to a year"};
  }
  std::vector<std::string> names = options.also;
  names.insert(names.begin(), name);
  session::TurnConfig config = session::lock_config(names, options.label, options.shared);
  config.needs_new_key = true;  // the new lease id is derived from the key, and must be unused
  const auto turn = wait == nullptr
                        ? session::try_turn(session.source(), std::move(config))
                        : session::wait_for_turn(session.source(), std::move(config), *wait);
  if (!turn) return turn.error();
  return detach_turn(*turn, options.ttl);
}

Result<Instant> call_with_token(Store& store, TokenRequest::Verb verb, const std::string& name,
                                const std::string& token, Timeout timeout) {
  Result<Guard> held = locks::guard_of_token(name, token);
  if (!held) return held.error();
  return locks::token_call(store, {.verb = verb, .held = *std::move(held)}, timeout);
}

// Returns the name of another lock that the same token still holds, or "" if there is none.
Result<std::string> surviving_name(Store& store, const std::string& name, const Guard& held,
                                   Instant deadline) {
  const auto lease = session::await_call<LeaseInfo>(store, {deadline}, &Store::lease_info,
                                                    detached_lease_of(held), /*with_keys=*/true);
  if (!lease) return lease.error();
  if (lease->keys.empty()) return std::string();
  const std::string& key = lease->keys.front();
  const Result<GetResult> read =
      session::read(store, {.key = key}, deadline - store.executor().now());
  if (!read) return read.error();
  if (read->kvs.empty() || read->kvs.front().create_revision != held.fence().revision) {
    return std::string();
  }
  // If `name` is not among the token's locks, it is probably a typo, so report no lock to release.
  const HolderInfo info = HolderInfo::decode(read->kvs.front().value).value_or(HolderInfo());
  if (!std::ranges::contains(info.names, name)) return std::string();
  return key.substr(0, key.rfind('/'));
}

}  // namespace

Result<DetachedLock> DetachedLock::acquire(Session& session, const std::string& name,
                                           const DetachOptions& options,
                                           const AcquireOptions& wait) {
  return acquire_detached(session, name, options, &wait);
}

Result<DetachedLock> DetachedLock::try_acquire(Session& session, const std::string& name,
                                               const DetachOptions& options) {
  return acquire_detached(session, name, options, nullptr);
}

Result<Instant> DetachedLock::renew(Store& store, const std::string& name, const std::string& token,
                                    Timeout timeout) {
  return call_with_token(store, TokenRequest::Verb::renew, name, token, timeout);
}

Result<void> DetachedLock::release(Store& store, const std::string& name, const std::string& token,
                                   Timeout timeout) {
  const Instant deadline = timeout.deadline_from(store.executor().now());
  const auto done = call_with_token(store, TokenRequest::Verb::release, name, token, timeout);
  if (done) return {};
  if (done.error().code != Errc::not_held) return done.error();
  // The lock `name` is not held, but the token may cover other locks that still are. Release those
  // locks now, so that their waiters need not wait for the TTL to expire.
  const Result<std::string> other =
      surviving_name(store, name, locks::guard_of_token(name, token).value(), deadline);
  if (!other && machine::is_transient(other.error().code)) {
    return Error{Errc::unavailable, other.error().message, other.error().reason};
  }
  if (!other || other->empty()) return done.error();
  const auto rest = call_with_token(store, TokenRequest::Verb::release, *other, token,
                                    deadline - store.executor().now());
  return rest ? done.error() : rest.error();
}

Result<void> DetachedLock::downgrade(Store& store, const std::string& name,
                                     const std::string& token, Timeout timeout) {
  const auto done = call_with_token(store, TokenRequest::Verb::downgrade, name, token, timeout);
  return done ? Result<void>() : done.error();
}

}  // namespace conclave
