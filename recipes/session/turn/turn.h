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

// A turn is the claim on the first place of a queue. `config` needs no lease and no nonce, which
// come from the session.
std::shared_ptr<Claim> make_turn(std::shared_ptr<SessionCore> session, TurnConfig config);

// Blocks until the turn has come. `options` are those of Mutex::acquire() and Election::campaign().
Result<std::shared_ptr<Claim>> wait_for_turn(const std::shared_ptr<SessionSource>& source,
                                             TurnConfig config, const AcquireOptions& options);
// Takes the turn if nobody holds or waits; else would_block. Blocks for the store's answer, 5 s at
// most.
Result<std::shared_ptr<Claim>> try_turn(const std::shared_ptr<SessionSource>& source,
                                        TurnConfig config);

// Waits with a completion handler (handler.h). If the deadline has passed, it only tries.
void async_wait_for_turn(const std::shared_ptr<SessionSource>& source, TurnConfig config,
                         AsyncOptions options, Handler<std::shared_ptr<Claim>> done);
// The same on one given session.
void async_wait_for_turn(const std::shared_ptr<SessionCore>& session, TurnConfig config,
                         AsyncOptions options, Handler<std::shared_ptr<Claim>> done);

// Turns the handler for a handle into one for a claim. `make(claim)` returns the handle.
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
