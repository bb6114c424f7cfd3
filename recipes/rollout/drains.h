#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "conclave/store/types.h"

// Reads and writes the marks which show that a rollout has drained a machine. Pure.
//
// A drain is a layer on top of the override of each instance on the machine (registry/entries.h).
// The layer saves the override below it, so an operator's own override comes back unchanged, even
// after a reboot or a failure. An election's candidate is drained by the same kind of layer, in the
// key election::Keys::drain().
namespace conclave::rollout {

struct Drain {
  std::string host{};  // The drained machine, as registry::canonical_host() spells it.
  std::string rollout{};
  std::string id{};  // The host id under which the machine held its permit.
  // True if the instance may disappear for good during the upgrade. Either it appeared after the
  // drain began, or it was not up then while another instance of its service on the machine was.
  bool is_late = false;

  std::string permit_key() const;
  // Whether the upgrade that made this drain is still running. `permit` is the key permit_key(),
  // with an empty value if that key is absent.
  bool is_attended(const KeyValue& permit) const;
  bool is_same_run(const Drain& other) const;
};

// Returns the drains among the layers of an override, starting with the top layer.
std::vector<Drain> drains_in(const KeyValue& override_kv);
// Return the override's value with the drain added on top, or removed. "" means no override.
std::string with_drain(const KeyValue& override_kv, const Drain& drain);
std::string without_drain(const KeyValue& override_kv, const Drain& drain);

}  // namespace conclave::rollout
