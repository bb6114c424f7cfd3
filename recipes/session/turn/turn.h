#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/session/queue.h"
#include "conclave/session/turn/claim.h"
#include "conclave/session/turn/turn_machine.h"
#include "conclave/store/store.h"

namespace conclave::session {

// How long a try waits for the store's answer.
constexpr Duration kTryTimeout = std::chrono::seconds(5);

// The turn of this process for the locks `names`, with the value that its keys get.
TurnConfig lock_config(const std::vector<std::string>& names, const std::string& label,
                       bool shared);

// A turn is the claim on the first place of a queue. `config` needs no lease and no nonce, which
// come from the session.
std::shared_ptr<Claim> make_turn(std::shared_ptr<SessionCore> session, TurnConfig config);

// Blocks until the turn has come. `options` are those of Mutex::acquire() and Election::campaign().
Result<std::shared_ptr<Claim>> wait_for_turn(const std::shared_ptr<SessionCore>& session,
                                             TurnConfig config, const AcquireOptions& options);
// Takes the turn if nobody holds or waits; else would_block. Blocks for the store's answer, 5 s at
// most.
Result<std::shared_ptr<Claim>> try_turn(const std::shared_ptr<SessionCore>& session,
                                        TurnConfig config);

// Builds a QueueState from the queue's keys, sorted by create revision. Ages use the wall clock.
QueueState queue_state(const std::string& name, const GetResult& read);

// Reads the whole queue in one linearizable read. Blocks, `timeout` at most.
Result<QueueState> read_queue_state(Store& store, const std::string& name,
                                    Duration timeout = std::chrono::seconds(5));

}  // namespace conclave::session
