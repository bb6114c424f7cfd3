#pragma once

#include <cstdint>
#include <string>

#include "conclave/session/fence.h"

namespace conclave::election {

// What a candidate and its service say to each other. The service is whatever is promoted and
// demoted: the hooks of `conclave elect`, or the callbacks of a Candidate.

enum class StopReason : std::uint8_t {
  hand_over,
  quit,
  ill,
  promotion_failed,
  out_of_time,  // the lease is about to end
  lost,         // the key or the session is gone; another may lead already
};

struct Order {
  enum class Kind : std::uint8_t {
    lead,    // promote; it comes again only after Report::demoted
    stop,    // demote; it comes again if the reason becomes more urgent
    follow,  // it replaces an earlier one that is still due
    wait,    // nobody leads, so an earlier `follow` is due no more
  };
  Kind kind = Kind::wait;
  StopReason reason = StopReason::quit;
  // Of the leader, which for `lead` is this candidate.
  std::string key{};
  std::string value{};
  Fence fence{};
  std::int64_t lease = 0;
  std::int64_t mod_revision = 0;
};

enum class Report : std::uint8_t {
  promoted,
  // With these two the service begins its demotion by itself.
  promotion_failed,
  out_of_time,
  work_ended,       // what it does as leader is over, and so is the candidacy
  demotion_failed,  // the service repeats it
  demoted,          // comes once for each Order::Kind::lead
  followed,
  following_failed,  // the service repeats it
};

}  // namespace conclave::election
