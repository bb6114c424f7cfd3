#include "conclave/front/http/idle_stream_filter.h"

#include <algorithm>

#include <nghttp2/nghttp2.h>

namespace conclave::front {
namespace {

std::uint32_t big_endian_in(std::string_view bytes) {
  std::uint32_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<unsigned char>(byte);
  return number;
}

std::uint8_t frame_type_in(std::string_view head) {
  return static_cast<std::uint8_t>(head[3]);
}

}  // namespace

// Passes as many frames as possible at once, without copying them.
IdleStreamFilter::Step IdleStreamFilter::take(std::string_view& input) {
  if (is_dropping_) {
    const std::size_t dropped = std::min(rest_bytes_, input.size());
    input.remove_prefix(dropped);
    rest_bytes_ -= dropped;
    is_dropping_ = rest_bytes_ > 0;
    return {};
  }
  if (rest_bytes_ == 0 && (split_head_bytes_ > 0 || input.size() < kHttp2HeadBytes)) {
    return take_split_head(input);
  }
  const std::string_view given = input;
  for (;;) {
    const std::size_t payload = std::min(rest_bytes_, input.size());
    input.remove_prefix(payload);
    rest_bytes_ -= payload;
    const std::string_view passed = given.substr(0, given.size() - input.size());
    if (input.size() < kHttp2HeadBytes) return {passed};
    const std::string_view head = input.substr(0, kHttp2HeadBytes);
    input.remove_prefix(kHttp2HeadBytes);
    if (!begin_frame(head)) return {passed, frame_type_in(head) == NGHTTP2_RST_STREAM};
  }
}

// Holds back an incomplete frame header, since the frame may have to be dropped.
IdleStreamFilter::Step IdleStreamFilter::take_split_head(std::string_view& input) {
  const std::size_t copied =
      input.copy(split_head_.data() + split_head_bytes_, kHttp2HeadBytes - split_head_bytes_);
  input.remove_prefix(copied);
  split_head_bytes_ += copied;
  if (split_head_bytes_ < kHttp2HeadBytes) return {};
  split_head_bytes_ = 0;
  const std::string_view head(split_head_.data(), split_head_.size());
  if (begin_frame(head)) return {head};
  return {.has_dropped_reset = frame_type_in(head) == NGHTTP2_RST_STREAM};
}

// RFC 9113, section 4.1, defines the layout of the frame header.
bool IdleStreamFilter::begin_frame(std::string_view head) {
  constexpr std::size_t kDroppedPayloadBytes = 4;  // the only valid length for either type
  rest_bytes_ = big_endian_in(head.substr(0, 3));
  const std::uint8_t type = frame_type_in(head);
  const auto flags = static_cast<std::uint8_t>(head[4]);
  const std::uint32_t stream = big_endian_in(head.substr(5)) & 0x7fffffffU;

  const bool is_idle = stream % 2 == 1 && stream > last_opened_;  // clients use the odd numbers
  is_dropping_ = may_drop_ && is_idle && rest_bytes_ == kDroppedPayloadBytes &&
                 (type == NGHTTP2_RST_STREAM || type == NGHTTP2_WINDOW_UPDATE);
  if (type == NGHTTP2_HEADERS) last_opened_ = std::max(last_opened_, stream);
  const bool has_fields = type == NGHTTP2_HEADERS || type == NGHTTP2_CONTINUATION;
  may_drop_ = !has_fields || (flags & NGHTTP2_FLAG_END_HEADERS) != 0;
  return !is_dropping_;
}

}  // namespace conclave::front
