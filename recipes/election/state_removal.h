#pragma once

#include <memory>
#include <string>

#include "conclave/session/turn/claim.h"

namespace conclave::election {

// Deletes `state_key` in the background after the leader's term (`turn`) has ended, unless another
// leader has overwritten it. The deletion never delays or fails a resignation. Callers must write
// `state_key` only in transactions that check that the leader's key still exists.
//
// Any thread may call this function, even several times for one term. It does not block.
void remove_state_after(std::shared_ptr<session::Claim> turn, std::string state_key);

}  // namespace conclave::election
