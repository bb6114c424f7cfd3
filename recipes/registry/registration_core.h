#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>

#include "conclave/base/clock.h"
#include "conclave/base/os/condition_variable.h"
#include "conclave/base/result.h"
#include "conclave/machine/driver.h"
#include "conclave/registry/registration.h"
#include "conclave/registry/registration_machine.h"
#include "conclave/session/handler.h"

namespace conclave::registry {

class PresenceCore;

// Runs a RegistrationMachine and its PresenceMachine, and lets threads wait for what it reports.
//
// Threads: the first group of methods from the executor's tasks only, the second from any thread
// but the executor's.
class RegistrationCore final : public machine::Driver<RegistrationCore> {
 public:
  RegistrationCore(Store& store, Instance instance, std::uint64_t nonce, OtherForms forms);

  // `done` is called once, when the instance is withdrawn for good. `siblings` is how many
  // instances of the service this registry has.
  void start(LeaseId lease, std::int64_t siblings, std::function<void()> done);
  void on_lease(LeaseId lease, std::optional<Error> problem = {});
  void set(Instance instance, std::uint64_t change);
  void step_aside();
  void withdraw();
  // Like wait() and wait_withdrawn(), with a handler.
  void async_wait(AsyncOptions options, Handler<void> done);
  void async_wait_withdrawn(Instant deadline, Handler<void> done);
  // The lease is gone, and all that is on it.
  void end();
  const Announcer& announcer() const { return machine_.announcer(); }

  Instance instance() const;
  RegistrationStatus standing() const;
  // As in Registration.
  std::stop_token lost() const;
  std::optional<Error> why_lost() const;
  Result<void> change(Instance instance);
  // Blocks until the last change() is in the store.
  Result<void> wait(const std::stop_token& stop, std::optional<Instant> deadline);
  Result<void> wait_withdrawn(Instant deadline);
  // A task that calls withdraw() is about to be posted. Returns false if one was posted before.
  bool announce_withdrawal() { return !is_withdrawal_announced_.exchange(true); }

 private:
  friend Driver;
  RegistrationMachine& machine() { return machine_; }
  void before_answer() { machine_.on_cluster(executor().now(), store().cluster_id()); }
  void transmit(machine::SendTxn send, Store::Done<TxnResult> done);
  void report(RegistrationStatus standing);
  void after_actions();

  RegistrationMachine machine_;
  std::shared_ptr<PresenceCore> presence_;
  std::function<void()> done_;
  bool is_leaving_ = false;
  std::atomic<bool> is_withdrawal_announced_ = false;

  mutable std::mutex mutex_;
  StoppableConditionVariable changed_;
  // Under mutex_.
  Instance instance_;
  std::uint64_t changes_ = 0;
  RegistrationStatus standing_;
  bool was_registered_ = false;
  std::stop_source lost_;
  std::optional<Error> why_lost_;
};

}  // namespace conclave::registry
