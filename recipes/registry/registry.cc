#include "conclave/registry/registry.h"

#include <utility>

#include "conclave/base/check.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/base/stop.h"
#include "conclave/machine/own_thread.h"
#include "conclave/registry/entries.h"
#include "conclave/registry/registry_core.h"
#include "conclave/session/key_part.h"
#include "conclave/session/optional_right.h"
#include "conclave/session/store_calls.h"
#include "conclave/store/reply.h"

namespace conclave {
namespace {

using registry::RegistrationCore;
using registry::RegistryCore;

Result<void> check_name(const std::string& service, const std::string& id) {
  if (Result<void> good = session::check_part("service", service); !good) return good;
  return session::check_part("id", id);
}

void start_closing(const std::shared_ptr<RegistryCore>& core, Handler<void> done) {
  Executor& executor = core->store().executor();
  executor.post([core, done = std::move(done), &executor,
                 deadline = executor.now() + core->config().close_timeout] {
    machine::mark_own_thread(executor);
    core->withdraw_and_close(deadline, done);
  });
}

Result<void> close_within(const std::shared_ptr<RegistryCore>& core, Duration timeout) {
  Executor& executor = core->store().executor();
  if (!executor.runs_here()) return forked_child_error();
  if (!core->announce_close()) return {};
  const auto reply = std::make_shared<Reply<Result<void>>>();
  reply->begin();
  start_closing(core, [reply](Result<void> closed) { reply->set(std::move(closed)); });
  if (machine::is_own_thread(executor)) return machine::background_error("closing the registry");
  return reply->wait(executor,
                     {.deadline = executor.now() + timeout, .is_write = true, .slack = {}});
}

void close_quietly(const std::shared_ptr<RegistryCore>& core) {
  if (!core) return;
  const DestructorWait wait(core->store().executor(), core->config().close_timeout);
  static_cast<void>(close_within(core, wait.timeout()));
}

void withdraw_quietly(const std::shared_ptr<RegistrationCore>& core) {
  if (!core || !core->announce_withdrawal()) return;
  const DestructorWait wait(core->executor(), std::chrono::seconds(1));
  core->executor().post([core] { core->withdraw(); });
  static_cast<void>(core->wait_withdrawn(core->executor().now() + wait.timeout()));
}

}  // namespace

Result<Registry> Registry::open(Store& store, RegistryOptions options) {
  const Result<session::SessionConfig> config = session::config_of(options.session);
  if (!config) return config.error();
  if (Result<void> good = options.forms.check(); !good) return good.error();
  const auto core =
      std::make_shared<RegistryCore>(store, *config, std::move(options.forms), random_seed());
  store.executor().post([core] { core->start(); });
  return Registry(core);
}

Registry::Registry(std::shared_ptr<RegistryCore> core) : core_(std::move(core)) {}
Registry::Registry(Registry&&) noexcept = default;
Registry& Registry::operator=(Registry&& other) noexcept {
  if (this != &other) {
    close_quietly(core_);
    core_ = std::move(other.core_);
  }
  return *this;
}
Registry::~Registry() {
  close_quietly(core_);
}

Result<Registration> Registry::announce(Instance instance) {
  CONCLAVE_CHECK(core_, "announce() of a Registry that was moved from");
  if (Result<void> good = instance.check(); !good) return good.error();
  const auto registration = core_->make_registration(std::move(instance), random_seed());
  core_->store().executor().post([core = core_, registration] { core->announce(registration); });
  return Registration(registration);
}

Result<void> Registry::close() {
  CONCLAVE_CHECK(core_, "close() of a Registry that was moved from");
  return close_within(core_, core_->config().close_timeout);
}

void Registry::async_close(Handler<void> done) {
  CONCLAVE_CHECK(core_, "async_close() of a Registry that was moved from");
  if (!core_->store().executor().runs_here()) return done(forked_child_error());
  core_->announce_close();
  start_closing(core_, std::move(done));
}

Result<bool> Registry::decide(Store& store, const std::string& service, const std::string& id,
                              const InstanceOverride& decided) {
  if (Result<void> good = check_name(service, id); !good) return good.error();
  if (Result<void> good = decided.check(); !good) return good.error();
  const std::string key = registry::override_key(service, id);
  for (;;) {
    const Result<GetResult> before = session::read(store, {.key = key});
    if (!before) return before.error();
    const KeyValue old = before->kvs.empty() ? KeyValue() : before->kvs.front();
    Txn txn{.compares = {modified_at(key, old.mod_revision)},
            .success = {Put{key, registry::with_decision(old, decided)}}};
    txn.success.emplace_back(Get{.key = registry::instance_key(service, id), .count_only = true});
    const Result<TxnResult> answer = session::commit(store, std::move(txn));
    if (!answer) return answer.error();
    if (answer->succeeded) return std::get<GetResult>(answer->results.at(1)).count > 0;
  }
}

Result<void> Registry::undecide(Store& store, const std::string& service, const std::string& id) {
  if (Result<void> good = check_name(service, id); !good) return good;
  const std::string key = registry::override_key(service, id);
  const auto answer = session::commit(store, {.compares = {exists(key)}, .success = {Delete{key}}});
  if (!answer) return answer.error();
  // A role that covers only this instance's own keys cannot forget it.
  const session::ScopedOptionalRight optional;
  const std::string record = registry::presence_key(service, id);
  const auto forgotten = session::commit(
      store, {{exists(record), absent(registry::instance_key(service, id))}, {Delete{record}}});
  if (!forgotten && forgotten.error().code != Errc::permission_denied) return forgotten.error();
  if (answer->succeeded || (forgotten && forgotten->succeeded)) return {};
  return Error{Errc::not_found, "nothing was decided about " + service + "/" + id};
}

Registration::Registration(std::shared_ptr<RegistrationCore> core) : core_(std::move(core)) {}
Registration::Registration(Registration&&) noexcept = default;
Registration& Registration::operator=(Registration&& other) noexcept {
  if (this != &other) {
    withdraw_quietly(core_);
    core_ = std::move(other.core_);
  }
  return *this;
}
Registration::~Registration() {
  withdraw_quietly(core_);
}

Instance Registration::instance() const {
  return core_->instance();
}
RegistrationState Registration::state() const {
  return core_->standing().state;
}
std::optional<InstanceOverride> Registration::decided() const {
  return core_->standing().decided;
}
std::stop_token Registration::lost() const {
  return core_->lost();
}
std::optional<Error> Registration::why_lost() const {
  return core_->why_lost();
}
std::vector<Compare> Registration::still_registered() const {
  return registry::still_registered(core_->instance(), core_->standing().incarnation);
}
Result<void> Registration::set(Instance instance) {
  return core_->change(std::move(instance));
}
Result<void> Registration::set_status(InstanceStatus status) {
  Instance instance = core_->instance();
  instance.status = status;
  return core_->change(std::move(instance));
}
void Registration::step_aside() {
  core_->executor().post([core = core_] { core->step_aside(); });
}
Result<void> Registration::wait(std::stop_token stop, std::optional<Instant> deadline) {
  return machine::explain_early_timeout(core_->executor(), deadline, core_->wait(stop, deadline));
}
Result<void> Registration::drain(Timeout time, const std::stop_token& cut_short) {
  if (Result<void> set = set_status(InstanceStatus::draining); !set) return set;
  if (machine::is_own_thread(core_->executor())) return own_thread_error();
  // Clients send new requests until the store has the new status, so the drain time begins then.
  // The wait for the store is long enough to get past a silent member, even the Raft leader.
  const std::chrono::seconds patience(time.length() > Duration::zero() ? 4 : 1);
  Result<void> stored = core_->wait(cut_short, core_->executor().now() + patience);
  if (!sleep_for(time.length(), cut_short)) return Error{Errc::cancelled, "the drain was stopped"};
  return stored;
}
Result<void> Registration::withdraw(Timeout timeout) {
  Executor& executor = core_->executor();
  core_->announce_withdrawal();
  executor.post([core = core_] { core->withdraw(); });
  if (machine::is_own_thread(executor)) return machine::background_error("the withdrawal");
  return core_->wait_withdrawn(timeout.deadline_from(executor.now()));
}

void Registration::async_wait(AsyncOptions options, Handler<void> done) {
  if (!core_->executor().runs_here()) return done(forked_child_error());
  core_->executor().post([core = core_, options = std::move(options), done = std::move(done)] {
    core->async_wait(options, done);
  });
}

void Registration::async_withdraw(Handler<void> done) {
  Executor& executor = core_->executor();
  if (!executor.runs_here()) return done(forked_child_error());
  core_->announce_withdrawal();
  executor.post(
      [core = core_, done = std::move(done), deadline = executor.now() + std::chrono::seconds(5)] {
        core->withdraw();
        core->async_wait_withdrawn(deadline, done);
      });
}

}  // namespace conclave
