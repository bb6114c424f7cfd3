#pragma once

#include <cstdint>
#include <string_view>

namespace conclave {

// Tells bytes that differ by accident; it is no defence against somebody who looks for a collision.
// Digests are stored, so the function must never change.
using Digest = std::uint64_t;

// FNV-1a, with a last round that spreads each bit, so that sums of digests are digests, too.
inline Digest digest_of(std::string_view bytes) {
  Digest digest = 0xcbf29ce484222325;
  for (const char byte : bytes) {
    digest = (digest ^ static_cast<unsigned char>(byte)) * 0x100000001b3;
  }
  digest = (digest ^ (digest >> 32)) * 0x9e3779b97f4a7c15;
  return digest ^ (digest >> 29);
}

}  // namespace conclave
