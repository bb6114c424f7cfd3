#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "conclave/store/types.h"

// How the store shows that a rollout has drained a machine. Pure.
//
// The drain is a layer (registry/entries.h) on the override of each instance of the machine. So the
// store remembers what has to be put back, also after a reboot or a failure, and an operator's own
// override comes out unchanged. Each candidate of an election on the machine has a key with the
// same layers, election::Keys::drain().
namespace conclave::rollout {

struct Drain {
  std::string host{};  // the machine, in its canonical form
  std::string rollout{};
  std::string id{};  // under which the machine had its permit
  // The instance may go for good during the upgrade. It has appeared after the drain began, or it
  // was not up then, while another instance of its service was up on the machine.
  bool is_late = false;

  // The key of the permit under which the drain was made.
  std::string permit_key() const;
  // Whether an upgrade is at work under this drain. `permit` is the key above, and has no value if
  // it is absent.
  bool is_attended(const KeyValue& permit) const;
  bool is_same_run(const Drain& other) const;
};

// The drains among the layers of an override, from the top.
std::vector<Drain> drains_in(const KeyValue& override_kv);
// The value of the override with the drain as its top layer, or without it. Empty: none is left.
std::string with_drain(const KeyValue& override_kv, const Drain& drain);
std::string without_drain(const KeyValue& override_kv, const Drain& drain);

}  // namespace conclave::rollout
