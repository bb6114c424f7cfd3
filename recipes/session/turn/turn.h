#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/session/handler.h"
#include "conclave/session/queue.h"
#include "conclave/session/session_source.h"
#include "conclave/session/turn/claim.h"
#include "conclave/session/turn/turn_machine.h"
#include "conclave/store/store.h"

namespace conclave::session {

// The check that make_turn() gives to every lock.
extern const ElectionCheck kFailoverCheck;

// Returns the config with which this process takes the locks `names`, including the keys' value.
TurnConfig lock_config(const std::vector<std::string>& names, const std::string& label,
                       bool shared);

// Creates the claim (a "turn") on the first place of a queue. The session fills in the lease and
// the nonce of `config`.
std::shared_ptr<Claim> make_turn(std::shared_ptr<SessionCore> session, TurnConfig config);

// Blocks until the claim is granted. `options` are as in Mutex::acquire() and Election::campaign().
Result<std::shared_ptr<Claim>> wait_for_turn(const std::shared_ptr<SessionSource>& source,
                                             TurnConfig config, const AcquireOptions& options);
// Acquires only if there is no holder and no waiter, and otherwise fails with would_block. Waits at
// most 5 s for the store's response.
Result<std::shared_ptr<Claim>> try_turn(const std::shared_ptr<SessionSource>& source,
                                        TurnConfig config);

// Waits with a completion handler (handler.h). If the deadline has passed, it only tries.
void async_wait_for_turn(const std::shared_ptr<SessionSource>& source, TurnConfig config,
                         AsyncOptions options, Handler<std::shared_ptr<Claim>> done);
// The same, but on a fixed session, which is not replaced if it is lost.
void async_wait_for_turn(const std::shared_ptr<SessionCore>& session, TurnConfig config,
                         AsyncOptions options, Handler<std::shared_ptr<Claim>> done);

// Wraps `done`, which expects a handle, as a handler for a claim. `make(claim)` builds the handle.
template <class Handle, class Make>
Handler<std::shared_ptr<Claim>> with_handle(Handler<Handle> done, Make make) {
  return [done = std::move(done), make = std::move(make)](Result<std::shared_ptr<Claim>> claim) {
    done(std::move(claim).transform(make));
  };
}

// Builds a QueueState from the queue's keys, sorted by create revision. Ages use the wall clock.
QueueState queue_state(const std::string& name, const GetResult& read);

// Reads the whole queue in one linearizable read. Blocks, `timeout` at most.
Result<QueueState> read_queue_state(Store& store, const std::string& name,
                                    Duration timeout = std::chrono::seconds(5));

}  // namespace conclave::session
