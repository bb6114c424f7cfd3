#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/support/member_network.h"
#include "tests/support/process.h"

namespace conclave::test {

// A real kernel network: each member has its own network namespace and address, and all are
// connected to one bridge, in a namespace that only the calling thread and its children are in.
// Tests can drop all packets from one member to another, as a switch or firewall would: neither
// side is notified.
//
// Caveats: needs root and the commands `ip` and `nsenter`. The calling thread stays in the new
// namespace, which has no other network, so create this first, in a separate program. Everything
// disappears when the process ends.
//
// Threads: only the one that created it.
class NamespaceNetwork final : public MemberNetwork {
 public:
  // nullptr if it cannot be created on this machine.
  static std::unique_ptr<NamespaceNetwork> make(std::size_t members);

  std::string host(std::size_t member) const override;
  std::vector<std::string> command_prefix(std::size_t member) const override;

  // Drops all packets from `from` to each of `to`, including acknowledgements. The cuts begin at
  // almost the same instant.
  void cut(std::size_t from, const std::vector<std::size_t>& to);
  void heal();

 private:
  NamespaceNetwork() = default;
  bool add_host(std::size_t member);
  bool run(std::vector<std::string> words);
  bool run_in(std::size_t member, std::vector<std::string> words);

  TempDir scratch_;
  int runs_ = 0;
  std::vector<std::unique_ptr<Process>> holders_;  // these processes keep the members' namespaces
                                                   // alive
  std::set<std::pair<std::size_t, std::size_t>> cut_;
};

}  // namespace conclave::test
