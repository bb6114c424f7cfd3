#pragma once

#include <memory>
#include <string>

#include "conclave/base/result.h"
#include "conclave/registry/instance.h"
#include "conclave/registry/other_forms.h"
#include "conclave/registry/registration.h"
#include "conclave/session/session.h"
#include "conclave/store/store.h"

namespace conclave {

namespace registry {
class RegistryCore;
}

struct RegistryOptions {
  // The session whose lease all instances of this Registry have. If this process dies, they vanish
  // after the TTL.
  SessionOptions session{};
  OtherForms forms{};
};

// Announces the services that this process, or one that it looks after, offers. Their clients use a
// Directory (directory.h).
//
// Promises: an instance is in the store for as long as the process lives and can reach the store.
// The registry announces it again after a lost session, an outage, a restore or the deletion of its
// key. After an outage it waits a random time, at most a quarter of the TTL, so that processes do
// not all write at once. If several processes announce the same service and id, the one that began
// last wins; earlier ones neither overwrite nor delete its entry.
//
// Caveat: registered does not mean alive. A process that hangs renews its lease all the same; set
// the status `down` when a check of your own fails.
//
// Threads: any. Lifetime: the Client should outlive the Registry, and the Registry should
// outlive its registrations: they are withdrawn with it.
//
//   Result<Registry> registry = Registry::open(client);
//   if (!registry) return registry.error();
//   Result<Registration> web = registry->announce(
//       {.service = "web", .id = "web-3", .address = "10.0.0.7:8080"});
//   if (!web) return web.error();
//   serve();
//   static_cast<void>(web->set_status(InstanceStatus::draining));
class Registry {
 public:
  // Returns at once, also while the store is away. Errors: invalid_argument, with the name of the
  // option that is wrong.
  static Result<Registry> open(Store& store, RegistryOptions options = {});

  Registry(Registry&& other) noexcept;
  Registry& operator=(Registry&& other) noexcept;
  // Calls close() and ignores its result.
  ~Registry();

  // Returns at once, and announces the instance as soon as the store can be reached. The
  // registration's wait() and async_wait() wait for that. Errors: invalid_argument, with the name
  // of the field that is wrong.
  Result<Registration> announce(Instance instance);

  // Withdraws all instances and gives the lease back. Waits for the session's close_timeout at
  // most; what the store has not confirmed by then ends with the lease.
  Result<void> close();
  // The same with a handler; see session/handler.h. The registry may be destroyed meanwhile, and
  // that does not block.
  void async_close(Handler<void> done);

  // For operators. `store` may be a Client. Each call waits 5 s at most. Errors: invalid_argument;
  // those of a transaction, after which nothing has changed, except that after unknown_outcome it
  // may have.

  // Overrides what an instance announces. The override may be set before the instance exists, and
  // survives its restarts. Unset fields keep their previous override, but a new status clears the
  // previous reason. Returns false if no instance currently has this id.
  static Result<bool> decide(Store& store, const std::string& service, const std::string& id,
                             const InstanceOverride& decided);
  // Removes the decision about the instance, so that its own status and weight count again.
  // If the instance is lost, this also forgets it. not_found: there is nothing to remove.
  static Result<void> undecide(Store& store, const std::string& service, const std::string& id);

 private:
  explicit Registry(std::shared_ptr<registry::RegistryCore> core);

  std::shared_ptr<registry::RegistryCore> core_;
};

}  // namespace conclave
