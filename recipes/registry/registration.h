#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/registry/instance.h"
#include "conclave/session/handler.h"

namespace conclave {

namespace registry {
class RegistrationCore;
}

enum class RegistrationState : std::uint8_t {
  pending,     // the store does not have it yet, or not as it was last set
  registered,  // the store has it as it was last set
  // A process that was started later has announced the same service and id. This one waits, and
  // takes its place again when that one is gone.
  replaced,
  withdrawn,
};

// An instance that a Registry (registry.h) keeps registered. It moves, and does not copy. Its
// destructor withdraws it, and waits up to a second for the store.
//
// Caveat: clients see every change with a delay, so drain() before you stop serving.
// An operator may have disabled the instance meanwhile; decided() reports that.
//
// Threads: all methods from any thread. But do not move or destroy the handle while another thread
// uses it.
class [[nodiscard]] Registration {
 public:
  Registration(Registration&& other) noexcept;
  Registration& operator=(Registration&& other) noexcept;
  ~Registration();

  Instance instance() const;  // as it was last set
  RegistrationState state() const;
  // The operator's decision about the instance, if the store is known to have one.
  std::optional<InstanceOverride> decided() const;

  // Fires when others may take the instance for dead: its session is lost, its key is deleted, or
  // another process has taken its id. A withdrawal does not fire it. The registry then announces
  // the instance again, as a new incarnation with a new token. So take the token before a piece of
  // work, and keep it. Callbacks run under the rules in session/handler.h.
  std::stop_token lost() const;
  // session_lost as in Session::why_lost(), or not_held. nullopt once it is registered again.
  std::optional<Error> why_lost() const;
  // Conditions for a transaction: the present incarnation is still registered. Take them before the
  // work, too. They never hold if the instance is not registered now, so wait() first.
  std::vector<Compare> still_registered() const;

  // Change what is announced. They do not block; wait() tells when the store has it. Errors:
  // invalid_argument: the field that is named is wrong, or service or id are others than before;
  // nothing has changed then.
  Result<void> set(Instance instance);
  Result<void> set_status(InstanceStatus status);

  // For workers that share a port, and so announce the same id. Lets any of the others take the
  // instance over, whenever it was started; state() then becomes `replaced`. Call it a moment
  // before you drain, so that the address stays listed while one worker serves. It does not block.
  // Workers that leave together can replace each other, so skip the drain only if `replaced` lasts.
  void step_aside();

  // Blocks until the store has the instance as it was last set. Errors: timed_out: `deadline` has
  // passed, and the message gives the cause; cancelled: `stop` was requested; not_held: the
  // instance is replaced or withdrawn. After the first two the registry keeps trying to announce
  // it. It also keeps trying while the cluster refuses, as for a missing right, and
  // ClientOptions::on_event then gets ClientEvent::Kind::refused.
  Result<void> wait(std::stop_token stop = {}, std::optional<Instant> deadline = {});
  // The same with a handler; see session/handler.h.
  void async_wait(AsyncOptions options, Handler<void> done);

  // Call this to shut down, while other threads go on serving. It sets `draining`, waits up to 4 s
  // for the store, and then for `time`, in which the clients see the change. Then finish your open
  // requests. The instance stays registered until you withdraw or destroy it.
  //
  // `cut_short` ends the drain early, so do not pass the token that has asked for the shut-down.
  // Errors: cancelled; those of wait(), after `time` has passed all the same.
  Result<void> drain(Timeout time = std::chrono::seconds(3), const std::stop_token& cut_short = {});

  // Removes the instance and waits until the store has done so. Errors: timed_out: there was no
  // answer in time; the removal is tried for as long as the Registry lives, and the key ends with
  // the lease. Afterwards the registration is withdrawn, whatever it returns.
  Result<void> withdraw(Timeout timeout = std::chrono::seconds(5));
  // The same with a handler, which is called within 5 s. The registration may be destroyed
  // meanwhile, and that does not block.
  void async_withdraw(Handler<void> done);

 private:
  friend class Registry;
  explicit Registration(std::shared_ptr<registry::RegistrationCore> core);

  std::shared_ptr<registry::RegistrationCore> core_;
};

}  // namespace conclave
