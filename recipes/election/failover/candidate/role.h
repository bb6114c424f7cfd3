#pragma once

#include <cstdint>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/session/fence.h"

namespace conclave::election {

// What a candidate and its service say to each other. The service is whatever is promoted and
// demoted: the hooks of `conclave elect`, or the callbacks of a Candidate.

enum class StopReason : std::uint8_t {
  hand_over,
  quit,
  unhealthy,
  promotion_failed,
  out_of_time,  // the lease is about to end
  lost,         // the key or the session is gone; another may lead already
};

struct Order {
  enum class Kind : std::uint8_t {
    lead,    // promote; it comes again after Report::demoted or `pause`, or with `continues`
    stop,    // demote; it comes again if the reason becomes more urgent
    follow,  // it replaces an earlier one that is still due
    // Nobody leads, or the election is paused. An attempt to follow is terminated, and the service
    // answers with Report::waiting.
    wait,
    // Demote although no `lead` came before, because an earlier process or a pause has left the
    // service promoted. The order has that term's fence but no key. It ends with Report::demoted,
    // and a failure is reported as after `stop`. See also `insists`.
    clean_up,
    // The election is paused. The term is over for the service's guardian, but the service is not
    // demoted. The next order is `guard`, `lead` or `clean_up`.
    pause,
    // A pause is about to end. From now on the guardian demotes the service if the candidate dies
    // or `valid_until` comes near, and does not report that. The order comes again with later
    // times, until `lead`, `clean_up` or `pause`.
    guard,
    // Stop taking data from the former leader. An attempt to follow is terminated first. A later
    // order to follow, lead, clean up or guard cancels this one, which then gets no answer.
    detach,
    // A hand-over to the candidate `value` is planned. The service goes on leading, and answers
    // with Report::prepared or `preparation_failed`, unless its term stops first.
    prepare,
  };
  Kind kind = Kind::wait;
  StopReason reason = StopReason::quit;
  // Of the leader, which for `lead` is this candidate.
  std::string key{};
  std::string value{};
  Fence fence{};
  std::int64_t lease = 0;
  std::int64_t mod_revision = 0;
  Instant valid_until{};  // of `guard`; for the hook guardian, also of `lead`
  // Of `clean_up`. If it is false, a few failures end the order with Report::demotion_given_up.
  bool insists = true;
  // Of `lead`: the service is promoted already, and gets a new term without a demotion. A service
  // that has begun its demotion by itself ignores the order. One demotion ends both terms.
  bool continues = false;
};

enum class Report : std::uint8_t {
  promoted,
  // With these two the service begins its demotion by itself.
  promotion_failed,
  out_of_time,
  work_ended,       // what it does as leader is over, and so is the candidacy
  demotion_failed,  // the service repeats it
  demoted,          // comes once for each `clean_up`, and for each `lead` without a `pause`
  followed,
  following_failed,  // the service repeats it
  // Answers Order::Kind::pause, unless the demotion had begun by itself; then `demoted` comes.
  paused,
  guarded,            // answers Order::Kind::guard
  demotion_given_up,  // takes the place of `demoted`; see Order::insists
  waiting,            // comes once for each Order::Kind::wait, when no attempt to follow is running
  detached,
  detach_failed,  // the service repeats it
  prepared,
  preparation_failed,  // the service refuses the hand-over
};

}  // namespace conclave::election
