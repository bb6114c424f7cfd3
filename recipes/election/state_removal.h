#pragma once

#include <memory>
#include <string>

#include "conclave/session/turn/claim.h"

namespace conclave::election {

// Makes the session delete `state_key` after `turn` has ended, if the field `key` in the stored
// value still names the turn's key. The deletion runs in the background, so it neither delays nor
// fails a resignation. Each write of `state_key` must require that the turn's key exists.
//
// Any thread may call this function, even several times for one turn. It does not block.
void remove_state_after(std::shared_ptr<session::Claim> turn, std::string state_key);

}  // namespace conclave::election
