#include "conclave/lock/mutex.h"

#include <utility>

#include "conclave/session/turn/key_break.h"
#include "conclave/session/turn/turn.h"

namespace conclave {

Mutex::Mutex(Session& session, std::string name, MutexOptions options)
    : Lockable(session, {.names = {std::move(name)}, .label = std::move(options.label)}) {}

Mutex Mutex::of_recipe(Session& session, std::string name, MutexOptions options) {
  return {{.names = {std::move(name)}, .label = std::move(options.label), .is_of_recipe = true},
          session};
}

Result<QueueState> Mutex::list(Store& store, const std::string& name) {
  return session::read_queue_state(store, name);
}

Result<void> Mutex::break_holder(Store& store, const std::string& name, Fence holder,
                                 const BreakOptions& options) {
  return session::break_holder(store, name, holder, options);
}

}  // namespace conclave
