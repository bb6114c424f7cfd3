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
    : Acquirable(session, {.label = std::move(options.label), .is_shared = options.shared}) {
  request_.names =
      names.empty() ? std::move(names) : session::lock_config(names, {}, false).names();
}

}  // namespace conclave
