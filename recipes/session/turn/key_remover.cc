#include "conclave/session/turn/key_remover.h"

#include <utility>

namespace conclave::session {

KeyRemover::KeyRemover(Store& store, RemoveKey what, std::function<void(Removed)> removed,
                       std::function<void()> done)
    : Driver(store),
      removal_(std::move(what)),
      removed_(std::move(removed)),
      done_(std::move(done)) {}

void KeyRemover::start() {
  removal_.start(executor().now());
  run();
}

void KeyRemover::after_actions() {
  if (removal_.done()) done_();
  // Call `removed_` last, because the callback may end the session.
  if (outcome_ && removed_) std::exchange(removed_, nullptr)(*outcome_);
}

}  // namespace conclave::session
