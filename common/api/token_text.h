#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>

namespace conclave::api {

// Returns a token that is safe to put into a call's metadata. gRPC aborts on bytes that are not
// printable ASCII, and a very long field may make a server close the whole connection. No store
// issues such a token, so we send an invalid placeholder instead. The result is the same: the store
// refuses the call only if authentication is on.
inline std::string_view sendable_token(std::string_view token) {
  constexpr std::size_t kBytesMax = 32 << 10;
  const auto is_visible = [](char byte) { return byte > ' ' && byte <= '~'; };
  return token.size() <= kBytesMax && std::ranges::all_of(token, is_visible) ? token : "malformed";
}

}  // namespace conclave::api
