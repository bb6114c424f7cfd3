#include "conclave/registry/registration_core.h"

#include <string>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/machine/wait_until.h"
#include "conclave/registry/own_origin.h"
#include "conclave/registry/presence_machine.h"

namespace conclave::registry {
namespace {

Error loss_of(const Instance& instance, const RegistrationStatus& status) {
  if (status.problem && status.problem->code == Errc::session_lost) return *status.problem;
  const bool is_replaced = status.state == RegistrationState::replaced;
  return {Errc::not_held, formatted("{}/{} was {}", instance.service, instance.id,
                                    is_replaced ? "taken over by another process"
                                                : "removed from the registry")};
}

}  // namespace

class PresenceCore final : public machine::Driver<PresenceCore> {
 public:
  PresenceCore(Store& store, const Instance& instance, std::uint64_t seed)
      : Driver(store), machine_(instance, std::string(store.key_namespace()), seed) {}
  PresenceMachine& machine() { return machine_; }
  void before_answer() { machine_.on_cluster(store().cluster_id()); }
  using Driver::run;
  using Driver::stop;

 private:
  PresenceMachine machine_;
};

RegistrationCore::RegistrationCore(Store& store, Instance instance, std::uint64_t nonce,
                                   OtherForms forms)
    : Driver(store),
      machine_(instance, nonce, std::move(forms), own_origin(instance)),
      presence_(std::make_shared<PresenceCore>(store, instance, nonce)),
      instance_(std::move(instance)) {}

// The presence record goes in the same transaction, so that the instance never seems lost.
void RegistrationCore::transmit(machine::SendTxn send, Store::Done<TxnResult> done) {
  const Instance& wanted = machine_.wanted();
  if (machine_.is_retiring() && presence_->machine().has_record())
    send.txn.success.emplace_back(Delete{presence_key(wanted.service, wanted.id)});
  Driver::transmit(std::move(send), std::move(done));
}

void RegistrationCore::start(LeaseId lease, std::int64_t siblings, std::function<void()> done) {
  presence_->machine().expect_instances(siblings);
  done_ = std::move(done);
  machine_.on_lease(executor().now(), lease);
  machine_.start(executor().now());
  run();
}

void RegistrationCore::on_lease(LeaseId lease, std::optional<Error> problem) {
  // The lease may come from a new cluster that has not responded to this registration yet.
  before_answer();
  machine_.on_lease(executor().now(), lease, std::move(problem));
  run();
}

void RegistrationCore::set(Instance instance, std::uint64_t change) {
  Origin origin = own_origin(instance);
  machine_.set(executor().now(), std::move(instance), change, std::move(origin));
  run();
}

void RegistrationCore::step_aside() {
  machine_.step_aside(executor().now());
  run();
}

void RegistrationCore::withdraw() {
  is_leaving_ = true;
  machine_.withdraw(executor().now());
  run();
}

// In a task, the blocking calls return at once. The waits keep this object alive.
void RegistrationCore::async_wait(AsyncOptions options, Handler<void> done) {
  machine::ChangeWait change{.stop = std::move(options.stop), .deadline = options.deadline};
  change.attempt = [self = shared_from_this(), done] {
    const Result<void> result = self->wait({}, Instant::min());
    if (!result && result.error().code == Errc::timed_out) return false;
    done(result);
    return true;
  };
  change.fail = [self = shared_from_this(), done = std::move(done)](const Error& error) {
    const bool knows_more = error.code == Errc::timed_out || self->stopped();
    done(knows_more ? self->wait({}, Instant::min()) : error);
  };
  add_wait(std::move(change));
}

void RegistrationCore::async_wait_withdrawn(Instant deadline, Handler<void> done) {
  machine::ChangeWait change{.deadline = deadline};
  change.attempt = [self = shared_from_this(), done] {
    if (self->standing().state != RegistrationState::withdrawn) return false;
    done({});
    return true;
  };
  change.fail = [self = shared_from_this(), done = std::move(done)](const Error&) {
    done(self->wait_withdrawn(Instant::min()));
  };
  add_wait(std::move(change));
}

void RegistrationCore::after_actions() {
  if (machine_.is_retiring()) {
    presence_->machine().remove(executor().now());
  } else {
    presence_->machine().keep(executor().now(), machine_.wanted(), machine_.origin(),
                              standing().incarnation);
  }
  presence_->run();
  if (!machine_.done()) return;
  presence_->stop();
  stop();
  if (const auto done = std::exchange(done_, nullptr)) done();
}

void RegistrationCore::end() {
  is_leaving_ = true;
  // Stopping ends the waits, which then look at the state.
  report({.state = RegistrationState::withdrawn});
  presence_->stop();
  stop();
}

void RegistrationCore::report(RegistrationStatus standing) {
  std::stop_source ended(std::nostopstate);
  {
    const std::lock_guard lock(mutex_);
    if (standing.state == RegistrationState::registered) was_registered_ = true;
    if (standing.incarnation != standing_.incarnation && !is_leaving_) {
      if (standing_.incarnation != Incarnation()) {
        ended = lost_;
        why_lost_ = loss_of(instance_, standing);
      }
      if (standing.incarnation != Incarnation() && std::exchange(why_lost_, std::nullopt))
        lost_ = std::stop_source();
    }
    standing_ = std::move(standing);
    changed_.notify_all();
  }
  ended.request_stop();  // without the lock, because its callbacks may use the registration
}

std::stop_token RegistrationCore::lost() const {
  const std::lock_guard lock(mutex_);
  return lost_.get_token();
}

std::optional<Error> RegistrationCore::why_lost() const {
  const std::lock_guard lock(mutex_);
  return why_lost_;
}

Instance RegistrationCore::instance() const {
  const std::lock_guard lock(mutex_);
  return instance_;
}

RegistrationStatus RegistrationCore::standing() const {
  const std::lock_guard lock(mutex_);
  RegistrationStatus standing = standing_;
  const bool old = standing.change != changes_ && standing.state == RegistrationState::registered;
  if (old) standing.state = RegistrationState::pending;
  return standing;
}

Result<void> RegistrationCore::change(Instance instance) {
  if (Result<void> good = instance.check(); !good) return good;
  const std::lock_guard lock(mutex_);
  if (instance.service != instance_.service || instance.id != instance_.id) {
    return Error{Errc::invalid_argument,
                 formatted("service and id stay those of {}/{}", instance_.service, instance_.id)};
  }
  instance_ = instance;
  executor().post([self = shared_from_this(), instance = std::move(instance),
                   change = ++changes_]() mutable { self->set(std::move(instance), change); });
  return {};
}

Result<void> RegistrationCore::wait(const std::stop_token& stop, std::optional<Instant> deadline) {
  if (!executor().runs_here()) return forked_child_error();
  std::unique_lock lock(mutex_);
  const std::string name = instance_.service + "/" + instance_.id;
  const bool told = machine::wait_until(executor(), changed_, lock, stop, deadline, [this] {
    return standing_.state == RegistrationState::withdrawn ||
           (standing_.change == changes_ && standing_.state != RegistrationState::pending);
  });
  if (!told) {
    if (stop.stop_requested()) return Error{Errc::cancelled, "the wait was cancelled"};
    const std::string why = standing_.problem ? ": " + standing_.problem->message : "";
    return Error{Errc::timed_out,
                 (was_registered_ ? "the cluster does not confirm " + name
                                  : name + " is not registered yet") +
                     why,
                 standing_.problem ? standing_.problem->reason : ErrorReason::none};
  }
  if (standing_.state == RegistrationState::registered) return {};
  if (standing_.state == RegistrationState::withdrawn) {
    return Error{Errc::not_held, name + " is withdrawn"};
  }
  return Error{Errc::not_held, "a process that was started later has announced " + name};
}

Result<void> RegistrationCore::wait_withdrawn(Instant deadline) {
  if (!executor().runs_here()) return forked_child_error();
  std::unique_lock lock(mutex_);
  const bool told = machine::wait_until(executor(), changed_, lock, {}, deadline, [this] {
    return standing_.state == RegistrationState::withdrawn;
  });
  if (told) return {};
  const std::string why =
      standing_.problem ? standing_.problem->message : "no answer from the cluster";
  return Error{Errc::timed_out, formatted("{}; {}/{} is removed when its lease expires", why,
                                          instance_.service, instance_.id)};
}

}  // namespace conclave::registry
