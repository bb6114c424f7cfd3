#include "conclave/lock/shared_mutex.h"

#include "conclave/lock/lock_token.h"

namespace conclave {

Guard ReadWriteLock::guard() const {
  return shared_ ? Holding::guard() : guard_while_unchanged();
}

GuardedTxn ReadWriteLock::txn() const {
  return attach({store(), guard()});
}

Result<void> ReadWriteLock::downgrade(Timeout timeout) {
  shared_ = true;
  if (!valid()) return Error{Errc::not_held, "the lock is not held any more"};
  note_downgrade();
  const Result<Instant> done = locks::token_call(
      store(), {.verb = locks::TokenRequest::Verb::downgrade, .held = guard()}, timeout);
  return done ? Result<void>() : done.error();
}

SharedMutex::SharedMutex(Session& session, std::string name, MutexOptions options)
    : Lockable(session, {.names = {name}, .label = options.label}),
      readers_(session,
               {.names = {std::move(name)}, .label = std::move(options.label), .is_shared = true}) {
}

}  // namespace conclave
