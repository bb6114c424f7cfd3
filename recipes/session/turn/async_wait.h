#pragma once

#include <memory>
#include <utility>

#include "conclave/session/handler.h"
#include "conclave/session/turn/claim.h"
#include "conclave/session/turn/turn_machine.h"

namespace conclave::session {

// The counterparts of claim_wait.h and turn.h with a completion handler. Any thread may call them;
// handler.h says where `done` runs.

// Starts the claim. Its machine has to know the deadline, too.
void async_wait_for(std::shared_ptr<Claim> claim, AsyncOptions options, Claim::Done done);

void async_wait_for_turn(const std::shared_ptr<SessionCore>& session, TurnConfig config,
                         AsyncOptions options, Handler<std::shared_ptr<Claim>> done);

void async_release(const std::shared_ptr<Claim>& claim, Duration timeout, Claim::Done done);

// Calls `done` with success once `host`, a SessionCore or a Claim, is lost. The wait keeps the host
// alive, since its handle may be destroyed meanwhile.
template <class Host>
void async_wait_for_loss(const std::shared_ptr<Host>& host, AsyncOptions options,
                         Handler<void> done) {
  Executor& executor = host->executor();
  if (!executor.runs_here()) return done(forked_child_error());
  machine::ChangeWait wait{.stop = std::move(options.stop), .deadline = options.deadline};
  wait.attempt = [host, done] {
    if (host->is_lost()) done({});
    return host->is_lost();
  };
  // A host that ends cancels its waits, also if a loss has ended it.
  wait.fail = [host, done = std::move(done)](Error error) {
    const bool is_lost = host->is_lost() || host->executor().shutdown_token().stop_requested();
    done(is_lost ? Result<void>() : std::move(error));
  };
  executor.post([host, wait = std::move(wait)]() mutable { host->add_wait(std::move(wait)); });
}

// Turns the handler for a handle into one for a claim. `make(claim)` returns the handle.
template <class Handle, class Make>
Handler<std::shared_ptr<Claim>> with_handle(Handler<Handle> done, Make make) {
  return [done = std::move(done), make = std::move(make)](Result<std::shared_ptr<Claim>> claim) {
    if (!claim) return done(std::move(claim).error());
    done(make(*std::move(claim)));
  };
}

}  // namespace conclave::session
