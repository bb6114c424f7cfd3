#pragma once

#include <stop_token>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"

namespace conclave::election {

// The interface through which a Leadership takes part in hand-overs. Only Election::stand()
// attaches a Campaign to a term, so a program that only calls campaign() links no failover code.
class Campaign {
 public:
  Campaign() = default;
  Campaign(const Campaign&) = delete;
  Campaign& operator=(const Campaign&) = delete;
  virtual ~Campaign() = default;

  // Ends the term. Returns true if it ended in a hand-over.
  virtual Result<bool> end(Duration timeout) = 0;
  // Requests a hand-over to `successor`, and blocks until asked() has fired.
  virtual Result<void> ask_for(const std::string& own_key, const std::string& successor) = 0;
  // Fires when the leader is asked to hand over.
  virtual std::stop_token asked() const = 0;
};

}  // namespace conclave::election
