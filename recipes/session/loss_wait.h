#pragma once

#include <memory>
#include <utility>

#include "conclave/machine/wait_list.h"
#include "conclave/session/handler.h"

namespace conclave::session {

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

}  // namespace conclave::session
