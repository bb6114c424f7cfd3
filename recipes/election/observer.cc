#include <utility>

#include "conclave/base/check.h"
#include "conclave/election/election.h"
#include "conclave/election/observer_core.h"
#include "conclave/machine/own_thread.h"

namespace conclave {

Observer Election::observe(Store& store, const std::string& name, std::int64_t after) {
  const auto core = std::make_shared<election::ObserverCore>(store, name, after);
  store.executor().post([core] { core->start(); });
  return Observer(core);
}

Observer::Observer(Observer&&) noexcept = default;

Observer& Observer::operator=(Observer&& other) noexcept {
  Observer former(std::move(other));
  std::swap(core_, former.core_);
  return *this;
}

Observer::~Observer() {
  if (core_) core_->executor().post([core = core_] { core->stop(); });
}

Result<LeaderChange> Observer::next(std::stop_token stop, std::optional<Instant> deadline) {
  CONCLAVE_CHECK(core_, "next() of an Observer that was moved from");
  return machine::explain_early_timeout(core_->executor(), deadline, core_->next(stop, deadline));
}

void Observer::async_next(AsyncOptions options, Handler<LeaderChange> done) {
  CONCLAVE_CHECK(core_, "async_next() of an Observer that was moved from");
  if (!core_->executor().runs_here()) return done(forked_child_error());
  machine::ChangeWait wait{.stop = std::move(options.stop), .deadline = options.deadline};
  // The core keeps the wait, so a plain pointer to it is enough.
  wait.attempt = [core = core_.get(), done] {
    Result<LeaderChange> change = core->next({}, core->executor().now());
    if (!change && change.error().code == Errc::timed_out) return false;
    done(std::move(change));
    return true;
  };
  wait.fail = std::move(done);
  core_->executor().post(
      [core = core_, wait = std::move(wait)]() mutable { core->add_wait(std::move(wait)); });
}

}  // namespace conclave
