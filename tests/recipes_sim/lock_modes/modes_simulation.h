#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace conclave::sim {

struct ModesOutcome {
  std::vector<std::string> violations;
  std::map<std::string, int> counts;  // of what has happened, by kind
};

// Readers, writers, contenders for several names, detached locks and foreign writers, all waiting
// by completion handlers, beside observers. Checked:
//
// - Whoever holds, by a valid handle or a token, has its keys, and only readers are ahead of a
//   reader and nobody is ahead of a writer. That is exclusion and fairness.
// - A handle keeps its keys until it is released, also after one of them was taken away.
// - A token frees no key but its own, is not renewed once stale, and no key of it comes back.
// - Each handler is called once; an observer misses no change.
// - Without faults (`calm`), nobody waits for long who could hold. After the faults no key is left,
//   and nobody waits: there is no deadlock.
ModesOutcome run_modes_simulation(std::uint64_t seed, bool calm = false);

}  // namespace conclave::sim
