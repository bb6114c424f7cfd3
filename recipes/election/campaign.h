#pragma once

#include <stop_token>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"

namespace conclave::election {

// The interface that a leader uses to hand over to another candidate. It is abstract so that only
// programs that call Election::stand() have to link the failover code, which implements it.
class Campaign {
 public:
  Campaign() = default;
  Campaign(const Campaign&) = delete;
  Campaign& operator=(const Campaign&) = delete;
  virtual ~Campaign() = default;

  // Ends the leader's term. Returns true if the leadership was handed over to a chosen successor.
  virtual Result<bool> end(Duration timeout) = 0;
  // Requests a hand-over to `successor`, and blocks until the hand-over has begun or has failed.
  virtual Result<void> ask_for(const std::string& own_key, const std::string& successor) = 0;
  virtual std::stop_token asked() const = 0;
};

}  // namespace conclave::election
