#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>

namespace conclave::api {

// The token as it may be put into a call's metadata. gRPC ends the process at a byte that is not
// printable ASCII, and a server may close the connection, with all its calls, at a very long field.
// No store issues such a token. So it is replaced by another that is never valid, and the store
// decides as it would have: it refuses the call only if authentication is on.
inline std::string_view sendable_token(std::string_view token) {
  constexpr std::size_t kBytesMax = 32 << 10;
  const auto is_visible = [](char byte) { return byte > ' ' && byte <= '~'; };
  return token.size() <= kBytesMax && std::ranges::all_of(token, is_visible) ? token : "malformed";
}

}  // namespace conclave::api
