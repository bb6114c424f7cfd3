#include "conclave/registry/registry_core.h"

#include <algorithm>
#include <optional>
#include <stop_token>
#include <utility>

#include "conclave/session/key_roots.h"

namespace conclave::registry {
namespace {

using machine::if_alive;

constexpr Duration kSpread = std::chrono::seconds(2);

}  // namespace

RegistryCore::RegistryCore(Store& store, session::SessionConfig config, OtherForms forms,
                           std::uint64_t seed)
    : memory_(store.executor().keep_in_memory()),
      store_(store),
      config_(config),
      forms_(std::move(forms)),
      random_(seed) {
  config_.leave_lost_lease = true;
}

void RegistryCore::start() {
  open_session();
}

void RegistryCore::open_session() {
  if (closed_) return;
  session_ = std::make_shared<session::SessionCore>(store_, config_, random_.next());
  session_->add_member_prefix(std::string(roots::kServices));
  if (!forms_.go_naming_prefix.empty()) session_->add_member_prefix(forms_.go_naming_prefix + "/");
  if (!forms_.skydns_domain.empty()) session_->add_member_prefix("/skydns/");
  session_->open(if_alive(*this, [this](const Result<void>& opened) { on_opened(opened); }));
}

void RegistryCore::on_opened(const Result<void>& opened) {
  if (closed_) return;
  if (!opened) {
    // A full store grants no lease but renews those that it has, and the instances are still on the
    // former one. If this renewal fails, the next attempt brings another.
    if (opened.error().code == Errc::resource_exhausted && keys_lease_ != 0) {
      store_.renew(keys_lease_, executor().now() + machine::kRequestTimeout,
                   [](const Result<Renewal>&) {});
    }
    tell(0, opened.error());
    return run_within(refusal_.pause(executor().now(), opened.error(), std::chrono::seconds(1)),
                      &RegistryCore::open_session);
  }
  session_->enlist(shared_from_this());
  if (!std::exchange(had_session_, true)) return tell_present_lease();
  // Many processes lose their sessions in the same outage, and should not all write at once. What
  // they announced is still there: the store lets the former leases live on for a while.
  run_within(std::min<Duration>(config_.ttl / 4, kSpread), &RegistryCore::tell_present_lease);
}

void RegistryCore::run_within(Duration within, void (RegistryCore::*task)()) {
  const auto pause = Duration(
      static_cast<Duration::rep>(random_.below(static_cast<std::uint64_t>(within.count()) + 1)));
  executor().run_at(executor().now() + pause, if_alive(*this, [this, task] { (this->*task)(); }));
}

void RegistryCore::tell_present_lease() {
  if (!closed_ && session_->valid()) tell(session_->lease());
}

void RegistryCore::on_session_lost(const Error& reason) {
  if (closed_) return;
  tell(0, reason);
  run_within(Duration(0), &RegistryCore::open_session);
}

void RegistryCore::list_keys(session::KeySet& keys) const {
  for (const auto& [number, registration] : registrations_) {
    const Instance instance = registration->instance();
    keys.insert(instance_key(instance.service, instance.id));
    for (const OtherForm& form : other_forms(instance, forms_)) keys.insert(form.key);
  }
}

void RegistryCore::tell(LeaseId lease, const std::optional<Error>& problem) {
  lease_ = lease;
  if (lease != 0) keys_lease_ = lease;
  // Iterate over a copy, because on_lease() may end a registration.
  for (const auto& registration : registrations()) registration->on_lease(lease, problem);
}

std::vector<std::shared_ptr<RegistrationCore>> RegistryCore::registrations() const {
  std::vector<std::shared_ptr<RegistrationCore>> all;
  all.reserve(registrations_.size());
  for (const auto& [number, registration] : registrations_) all.push_back(registration);
  return all;
}

std::shared_ptr<RegistrationCore> RegistryCore::make_registration(Instance instance,
                                                                  std::uint64_t nonce) const {
  return std::make_shared<RegistrationCore>(store_, std::move(instance), nonce, forms_);
}

void RegistryCore::announce(const std::shared_ptr<RegistrationCore>& registration) {
  if (closed_) return registration->end();
  registrations_.emplace(++announced_, registration);
  const std::string service = registration->instance().service;
  registration->start(lease_, ++sizes_[service],
                      if_alive(*this, [this, number = announced_, service] {
                        if (--sizes_[service] == 0) sizes_.erase(service);
                        registrations_.erase(number);
                        if (session_) session_->note_release();
                      }));
}

void RegistryCore::abandon() {
  closed_ = true;
  for (const auto& [number, one] : std::exchange(registrations_, {})) one->end();
  if (const auto session = std::exchange(session_, nullptr)) session->dismiss(shared_from_this());
}

void RegistryCore::withdraw_and_close(Instant deadline, Done done) {
  struct Closing {
    void finish(const Result<void>& result) {
      if (const Done told = std::exchange(done, nullptr)) told(result);
    }

    Done done;
    std::size_t withdrawals = 1;  // counts this call too
    Executor::TimerId timer = 0;
    std::optional<std::stop_callback<Executor::Task>> on_shutdown;
  };
  const auto closing = std::make_shared<Closing>();
  closing->done = std::move(done);
  closing->timer = executor().run_at(deadline, [closing] {
    closing->finish(
        Error{Errc::unknown_outcome,
              "the cluster has not answered in time; the instances end with the lease"});
  });
  closing->on_shutdown.emplace(executor().shutdown_token(), [&pending = *closing] {
    pending.finish(
        Error{Errc::session_lost, "the client was destroyed", ErrorReason::session_closed});
  });
  const auto revoke = [self = shared_from_this(), closing] {
    self->close([self, closing](const Result<void>& closed) {
      self->executor().cancel(closing->timer);
      closing->finish(closed);
    });
  };
  // A registration reports from within its own actions, which closing would interrupt.
  const auto count_down = [&executor = executor(), closing, revoke](const Result<void>&) {
    if (--closing->withdrawals == 0) executor.post(revoke);
  };
  // Revoking the lease removes whatever is left, so it gets some of the time.
  const Instant withdrawn_by = deadline - (deadline - executor().now()) / 4;
  for (const auto& registration : registrations()) {
    ++closing->withdrawals;
    registration->withdraw();
    registration->async_wait_withdrawn(withdrawn_by, count_down);
  }
  count_down({});
}

void RegistryCore::close(Done done) {
  if (std::exchange(closed_, true)) return done({});
  for (const auto& [number, one] : std::exchange(registrations_, {})) one->end();
  if (!session_) return done({});
  session_->close({Errc::session_lost, "the registry was closed"},
                  [session = session_, done = std::move(done)](Result<void> closed) {
                    done(std::move(closed));
                  });
}

}  // namespace conclave::registry
