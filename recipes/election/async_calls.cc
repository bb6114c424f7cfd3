#include <utility>

#include "conclave/base/check.h"
#include "conclave/election/election.h"
#include "conclave/election/observer_core.h"
#include "conclave/session/turn/async_wait.h"

namespace conclave {

void Election::async_campaign(std::string value, AsyncOptions options, Handler<Leadership> done) {
  session::async_wait_for_turn(
      session_, turn_config(std::move(value)), std::move(options),
      session::with_handle(std::move(done), [](auto turn) { return Leadership(std::move(turn)); }));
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
