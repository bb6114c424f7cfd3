#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace conclave::front {

inline constexpr std::size_t kHttp2HeadBytes = 9;  // of each frame

// Removes RST_STREAM and WINDOW_UPDATE frames of idle streams from what an HTTP/2 client sends. A
// stream is idle if the client has not opened it or any later stream.
//
// gRPC's C core sends such frames when a call is cancelled before its head has left. etcd ignores
// them. libnghttp2 ends the connection with all other calls on it, as RFC 9113 demands in section
// 5.1, and has no option against that.
//
// Everything else passes unchanged, including frames that are malformed or out of place. The result
// does not depend on how the bytes are split over reads. Pure.
class IdleStreamFilter {
 public:
  struct Step {
    std::string_view passed{};       // valid until the next take(); may be empty
    bool has_dropped_reset = false;  // an RST_STREAM was removed, directly after `passed`
  };
  // Takes bytes from the beginning of `input`. Call it until `input` is empty.
  Step take(std::string_view& input);

 private:
  Step take_split_head(std::string_view& input);
  // Starts the frame with this head. Returns whether the frame passes.
  bool begin_frame(std::string_view head);

  std::size_t rest_bytes_ = 24;  // of the present frame's payload; at first, of the preface
  bool is_dropping_ = false;     // the present frame
  // The first frame must be SETTINGS, and only CONTINUATION may follow an unfinished header block.
  // Any other frame is an error there, which libnghttp2 has to see.
  bool may_drop_ = false;
  std::uint32_t last_opened_ = 0;  // the highest stream that has had HEADERS
  std::array<char, kHttp2HeadBytes> split_head_{};
  std::size_t split_head_bytes_ = 0;
};

}  // namespace conclave::front
