#pragma once

#include <algorithm>
#include <chrono>
#include <iostream>
#include <string>
#include <vector>

#include "tests/sim/recipes/simulation.h"

namespace conclave::sim {

// Prints a line for each change of the store, for the replay of one seed.
inline void print_events(const World& world, const std::vector<Event>& events) {
  using namespace std::chrono_literals;
  for (const Event& event : events) {
    std::string value = event.kv.value;
    std::ranges::replace(value, '\n', ' ');
    std::cout << (world.now().time_since_epoch() - 1h) / 1ms << " ms, r" << event.kv.mod_revision
              << (event.type == Event::Type::put ? " put " : " delete ") << event.kv.key << ' '
              << value << '\n';
  }
}

}  // namespace conclave::sim
