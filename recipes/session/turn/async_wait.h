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

// Turns the handler for a handle into one for a claim. `make(claim)` returns the handle.
template <class Handle, class Make>
Handler<std::shared_ptr<Claim>> with_handle(Handler<Handle> done, Make make) {
  return [done = std::move(done), make = std::move(make)](Result<std::shared_ptr<Claim>> claim) {
    if (!claim) return done(std::move(claim).error());
    done(make(*std::move(claim)));
  };
}

}  // namespace conclave::session
