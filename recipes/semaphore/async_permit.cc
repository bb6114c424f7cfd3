#include <utility>

#include "conclave/machine/own_thread.h"
#include "conclave/semaphore/permit_machine.h"
#include "conclave/semaphore/permit_terms.h"
#include "conclave/semaphore/semaphore.h"
#include "conclave/session/session_core.h"
#include "conclave/session/turn/async_wait.h"

namespace conclave {

void Semaphore::async_acquire(PermitOptions options, Handler<Permit> done) {
  Executor& executor = session_->executor();
  if (!executor.runs_here()) return done(forked_child_error());
  Result<semaphore::PermitConfig> config = checked_config(options);
  if (!config) {
    return executor.post([done = std::move(done), error = config.error(), &executor] {
      machine::mark_own_thread(executor);
      done(error);
    });
  }
  config->deadline = options.deadline.value_or(Instant::max());
  const std::shared_ptr<semaphore::PermitTerms> terms = config->terms;
  const auto claim = semaphore::make_permit(session_, *std::move(config));
  const AsyncOptions wait{.stop = options.stop, .deadline = options.deadline};
  session::async_wait_for(claim, wait,
                          [self = *this, claim, terms, options = std::move(options),
                           done = std::move(done)](const Result<void>& granted) mutable {
                            if (granted) return done(Permit(claim, terms));
                            if (granted.error().code != Errc::would_block) {
                              return done(granted.error());
                            }
                            // Another process with this id was admitted first: wait for it.
                            self.async_acquire(std::move(options), std::move(done));
                          });
}

void Permit::async_release(Handler<void> done) {
  if (valid()) {
    using semaphore::RunEnd;
    // The run stays, so that the next contender counts its failure.
    if (terms_->has_failed(store().executor().wall_clock_ms())) {
      terms_->run_end = RunEnd::unfinished;
    } else if (terms_->has_timer && terms_->run_end == RunEnd::finished) {
      terms_->run_end = RunEnd::finished_if_in_time;
    }
  }
  Holding::async_release(std::move(done));
}

}  // namespace conclave
