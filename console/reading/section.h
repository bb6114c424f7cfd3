#pragma once

#include <cstddef>
#include <cstdint>

namespace conclave::console {

// The parts of `conclave status` and of the console. Each but the first and the last is a recipe,
// and has a row in recipes.h.
enum class Section : std::uint8_t {
  cluster,
  locks,
  elections,
  semaphores,
  rollouts,
  jobs,
  services,
  keys,
};
inline constexpr std::size_t kSections = static_cast<std::size_t>(Section::keys) + 1;

}  // namespace conclave::console
