#pragma once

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
  // Nothing could end its term, so it must not begin one. This is the only note that decides
  // anything.
  bool cannot_demote = false;

  friend bool operator==(const ServiceNotes&, const ServiceNotes&) = default;
};

}  // namespace conclave::election
