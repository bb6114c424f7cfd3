#pragma once

#include <map>
#include <string>

#include "conclave/failover/stored/entries.h"
#include "conclave/failover/stored/history.h"

namespace conclave::election {

// Rules for a service whose demotion has failed, and which may therefore still act as the leader.
// Its candidate publishes Reason::demotion_fails, which stays in the record after a power cut.

inline constexpr const char* kFailedDemotionAdvice =
    "repair on-demote, or stop that service and use --hand-over VALUE --force";

// Whether the candidate's flags accept the loss of writes in a failover.
bool is_asynchronous(const Entry& entry);

// Whether the candidate's demotion keeps failing, and no other service may be promoted meanwhile. A
// failover is still allowed if the service has reported that its writes wait for replicas, because
// the replicas detach first. It is also allowed if the site has chosen asynchronous replication.
bool demotion_blocks_failover(const Entry& entry);

// Returns the record of a candidate whose term has ended, and whose demotion blocks the failover.
// Returns null if there is none. Terms from before the last promotion do not count.
const Entry* undemoted_leader(const History& history, const std::map<std::string, Entry>& records);

}  // namespace conclave::election
