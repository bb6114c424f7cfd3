#pragma once

#include <memory>
#include <string>

#include "conclave/session/turn/claim.h"

namespace conclave::election {

// Has the session delete `state_key` once `turn` has ended, if the field `key` of its value still
// names that turn's key. This happens in the background, so it neither delays nor fails a
// resignation. Each write of `state_key` must require that the turn's key exists.
//
// Any thread may call it, and more than once for a turn. It does not block.
void remove_state_after(std::shared_ptr<session::Claim> turn, std::string state_key);

}  // namespace conclave::election
