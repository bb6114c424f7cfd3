#pragma once

#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/session/turn/turn_machine.h"

namespace conclave::locks {

// The turn of this process for the locks `names`, with the value that its keys get.
session::TurnConfig lock_config(const std::vector<std::string>& names, const std::string& label,
                                bool shared);

// `now` plus a timeout, which may be as long as a Duration can be.
inline Instant deadline_after(Instant now, Duration timeout) {
  return timeout < Instant::max() - now ? now + timeout : Instant::max();
}

}  // namespace conclave::locks
