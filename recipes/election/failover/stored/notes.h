#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace conclave::election {

// What a service has to tell the operator, beyond its health and its position. Each text is one
// short line.
struct ServiceNotes {
  std::vector<std::string> warnings{};
  std::string check_error{};  // why it is unhealthy
  std::string hook_error{};   // why its last change of role has failed
  std::string refusal{};      // the reason of the latest Report::preparation_failed
  bool cannot_reach_leader = false;
  // Nothing could end its term, so it must not begin one.
  bool cannot_demote = false;
  // It is unhealthy only until it has loaded its data, and that is making progress.
  bool is_loading = false;
  // It should lead only if no other candidate has as much data.
  bool is_last_resort = false;
  // How many replicas may acknowledge this leader's writes; 0: none, or it does not say.
  std::int64_t acknowledgers = 0;

  friend bool operator==(const ServiceNotes&, const ServiceNotes&) = default;
};

// What a service may say about a position, in the same reading.
struct Provenance {
  // Names the history in which the position counts. Empty: the service does not say.
  std::string history{};
  // The service has written its data itself, and would not lose them in a restart. If its position
  // falls, an operator has restored it.
  bool is_own = false;
};

}  // namespace conclave::election
