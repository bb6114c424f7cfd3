#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace conclave::front {

inline constexpr std::size_t kHttp2HeadBytes = 9;  // the size of an HTTP/2 frame header

// Filters the bytes that an HTTP/2 client sends, and removes RST_STREAM and WINDOW_UPDATE frames
// for idle streams. A stream is idle if the client has opened neither it nor any later stream.
//
// gRPC's C core sends such frames if a call is cancelled before its headers are sent. etcd ignores
// them. libnghttp2 would close the connection with all its other calls, as RFC 9113 demands in
// section 5.1, and has no option to prevent that.
//
// All other frames pass unchanged, even if they are malformed or out of place. The result does not
// depend on how the bytes are split over reads. This class does no I/O.
class IdleStreamFilter {
 public:
  struct Step {
    std::string_view passed{};       // the bytes to pass on, if any; valid until the next take()
    bool has_dropped_reset = false;  // an RST_STREAM was removed, directly after `passed`
  };
  // Consumes and filters bytes from the beginning of `input`. Call this until `input` is empty.
  Step take(std::string_view& input);

 private:
  Step take_split_head(std::string_view& input);
  // Starts the frame that has this header. Returns false if the frame is to be dropped.
  bool begin_frame(std::string_view head);

  std::size_t rest_bytes_ = 24;  // the bytes left in the current payload, or in the client preface
  bool is_dropping_ = false;     // true if the current frame is being dropped
  // False before the first frame, which must be SETTINGS, and inside an unfinished header block. An
  // unexpected frame there is a protocol error, so libnghttp2 has to see it.
  bool may_drop_ = false;
  std::uint32_t last_opened_ = 0;  // the highest stream id for which HEADERS has arrived
  std::array<char, kHttp2HeadBytes> split_head_{};
  std::size_t split_head_bytes_ = 0;
};

}  // namespace conclave::front
