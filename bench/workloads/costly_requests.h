#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace conclave::bench {

// The store that these requests are made for: many keys of two prefixes, those of the second on one
// lease, and some large values.
inline constexpr char kPlainPrefix = 'a';
inline constexpr char kLeasedPrefix = 'b';
inline constexpr char kLargePrefix = 'c';
inline constexpr std::int64_t kSharedLease = 1;
inline constexpr std::int64_t kLargeValues = 127;

// What one client sends in order to cost the server much time or memory.
struct CostlyRequest {
  enum class Manner : std::uint8_t {
    read,    // gRPC; the client waits for all answers, which may be refusals
    unread,  // gRPC; the client reads nothing
    stream,  // the same, but all requests are messages of one stream
    http1,   // `bytes` are a whole request; the client reads nothing
  };

  const char* name;
  const char* title;
  Manner manner;
  std::string_view path;
  std::string bytes;
  int times = 1;        // sent at once, on one connection
  char empties = '\0';  // the prefix that has no keys afterwards
};

// Those that remove keys come last.
std::vector<CostlyRequest> costly_requests();

}  // namespace conclave::bench
