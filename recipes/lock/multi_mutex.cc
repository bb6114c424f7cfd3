#include "conclave/lock/multi_mutex.h"

#include "conclave/session/turn/turn.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave {

std::vector<Guard> MultiLock::guards() const {
  const std::string& first = key();
  std::vector<Guard> guards;
  guards.reserve(names_.size());
  for (const std::string& name : names_) {
    guards.emplace_back(session::sibling_key(name, first), fence());
  }
  return guards;
}

GuardedTxn MultiLock::txn() const {
  std::vector<Guard> others = guards();
  others.erase(others.begin());
  return attach({store(), guard(), std::move(others)});
}

MultiMutex::MultiMutex(Session& session, std::vector<std::string> names, MultiMutexOptions options)
    : session_(session.source()), names_(std::move(names)), options_(std::move(options)) {
  if (!names_.empty()) names_ = session::lock_config(names_, {}, false).names();
}

Result<MultiLock> MultiMutex::acquire(std::stop_token stop) {
  return acquire(AcquireOptions{.stop = std::move(stop)});
}

Result<MultiLock> MultiMutex::acquire(const AcquireOptions& options) {
  auto turn = session::wait_for_turn(
      session_, session::lock_config(names_, options_.label, options_.shared), options);
  if (!turn) return turn.error();
  return MultiLock(*std::move(turn), names_);
}

Result<MultiLock> MultiMutex::try_acquire() {
  auto turn =
      session::try_turn(session_, session::lock_config(names_, options_.label, options_.shared));
  if (!turn) return turn.error();
  return MultiLock(*std::move(turn), names_);
}

void MultiMutex::async_acquire(AsyncOptions options, Handler<MultiLock> done) {
  session::async_wait_for_turn(
      session_, session::lock_config(names_, options_.label, options_.shared), std::move(options),
      session::with_handle(std::move(done), [names = names_](auto turn) {
        return MultiLock(std::move(turn), names);
      }));
}

}  // namespace conclave
