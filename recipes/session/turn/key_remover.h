#pragma once

#include <functional>
#include <optional>

#include "conclave/machine/driver.h"
#include "conclave/session/turn/key_removal.h"

namespace conclave::session {

// Deletes one key for a session or a claim. The KeyRemoval machine decides when to send and retry
// the request; this class runs that machine against the store.
class KeyRemover final : public machine::Driver<KeyRemover> {
 public:
  // The remover calls `removed` (may be empty) once, when the store acknowledges the deletion. It
  // calls `done` when the key cannot reappear. If `what.uncertain` is set, it never calls `done`:
  // it keeps watching for the key until it is stopped.
  KeyRemover(Store& store, RemoveKey what, std::function<void(Removed)> removed,
             std::function<void()> done);

  void start();
  using Driver::stop;

 private:
  friend Driver;
  KeyRemoval& machine() { return removal_; }
  void report(const Removed& removed) { outcome_ = removed; }
  void after_actions();

  KeyRemoval removal_;
  std::function<void(Removed)> removed_;
  std::function<void()> done_;
  std::optional<Removed> outcome_;  // set when the store acknowledges the deletion
};

}  // namespace conclave::session
