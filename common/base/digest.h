#pragma once

#include <cstdint>
#include <string_view>

namespace conclave {

// FNV-1a with 64 bits. Its values are stored and shared between releases.
constexpr std::uint64_t fnv1a(std::string_view bytes) {
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const unsigned char byte : bytes) hash = (hash ^ byte) * 0x100000001b3;
  return hash;
}

// The last step of SplitMix64. It spreads numbers that are close together over the whole range.
constexpr std::uint64_t mix_bits(std::uint64_t number) {
  number = (number ^ (number >> 30)) * 0xbf58476d1ce4e5b9;
  number = (number ^ (number >> 27)) * 0x94d049bb133111eb;
  return number ^ (number >> 31);
}

// Detects accidental differences between bytes. It is no defence against deliberate collisions.
// Digests are stored, so the function must never change.
using Digest = std::uint64_t;

// FNV-1a, with a last round that spreads each bit, so that sums of digests are digests, too.
inline Digest digest_of(std::string_view bytes) {
  Digest digest = fnv1a(bytes);
  digest = (digest ^ (digest >> 32)) * 0x9e3779b97f4a7c15;
  return digest ^ (digest >> 29);
}

}  // namespace conclave
