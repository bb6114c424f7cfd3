#pragma once

#include <string>
#include <string_view>

namespace conclave::runner {

// Where a process runs. A candidate stores this, so that its next process can tell whether the
// earlier one ran here, or may be alive on another machine with the same host name.
struct MachineIdentity {
  // A digest of /etc/machine-id and of the network cards' addresses, because copies of a virtual
  // machine often share that file.
  std::string machine{};
  bool has_card = false;  // a container has none
  std::string boot{};
  std::string network{};  // the network namespace, within which a RunningMark can be seen

  static MachineIdentity of_this_process();
  // Empty if the system does not tell enough.
  std::string encode() const;
  // Whether a process that has stored `encoded` has either ended, or has a RunningMark here.
  bool covers(std::string_view encoded) const;
};

}  // namespace conclave::runner
