#pragma once

#include <string>

#include "conclave/session/queue.h"
#include "conclave/store/store.h"

// Messages about the queue of a lock or an election.
namespace conclave::runner {

// "1st", "2nd", "13th"
std::string ordinal(int number);
// "web-3:4711 (rollout)"
std::string process_text(const HolderInfo& info);
// A name for use in a message: on one line, and cut if it is long.
std::string name_text(const std::string& name);
// Names a contender by its host, process and label, "web-3:4711 (rollout)"; without those by its
// value, "10.0.0.7:8080"; without that by its lease.
std::string contender_text(const Contender& contender);
// "held by web-3:4711 (rollout), 3 min"
std::string holder_text(const Contender& holder);
// "waiting for deploy: held by web-3:4711 (rollout), 3 min; you are 2nd"
std::string waiting_text(const std::string& name, const WaitStatus& status);
// Explains a key without a lease: it never expires, so it blocks the queue until it is deleted.
std::string stray_text(const std::string& key);

// Says why a wait for `what` ("the lock deploy") has failed: "the lock deploy is held by …". Empty
// if nobody holds it any more, or the store does not answer.
std::string obstacle_in_queue(Store& store, const std::string& name, const std::string& what);

}  // namespace conclave::runner
