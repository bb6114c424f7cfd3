#pragma once

#include <cstdint>
#include <random>

namespace conclave {

// 64 bits from the system's source of randomness. Code that a simulation runs must take its seed as
// an argument instead.
inline std::uint64_t random_seed() {
  std::random_device device;
  return (std::uint64_t{device()} << 32) | device();
}

}  // namespace conclave
