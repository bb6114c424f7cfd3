#include "conclave/front/grpc/grpc_frame.h"

#include <cstdint>
#include <tuple>

#include "conclave/base/bytes.h"
#include "conclave/base/check.h"

namespace conclave::front {
std::size_t message_bytes(std::string_view frame) {
  return ByteReader(frame.substr(1)).be<std::uint32_t>().value();
}

namespace {

// The head of a frame, and `room_bytes` after it.
std::string begun_frame(std::size_t message_bytes, std::size_t room_bytes) {
  CONCLAVE_CHECK(message_bytes <= UINT32_MAX, "a message too long for a frame");
  std::string head(kFrameHeadBytes + room_bytes, '\0');
  for (std::size_t i = 1; i < kFrameHeadBytes; ++i) {
    head[i] = static_cast<char>(message_bytes >> (8 * (kFrameHeadBytes - 1 - i)));
  }
  return head;
}

}  // namespace

std::string frame_head(std::size_t message_bytes) {
  return begun_frame(message_bytes, 0);
}

std::string framed(const google::protobuf::MessageLite& message) {
  return framed(message, message.ByteSizeLong());
}

std::string framed(const google::protobuf::MessageLite& message, std::size_t size) {
  std::string frame = begun_frame(size, size);
  std::ignore = message.SerializeWithCachedSizesToArray(
      reinterpret_cast<std::uint8_t*>(frame.data() + kFrameHeadBytes));
  return frame;
}

void Deframer::add(std::string_view bytes) {
  is_held_ = !rest_.empty();
  if (is_held_) held_.append(bytes);
  rest_ = is_held_ ? std::string_view(held_) : bytes;
}

std::optional<Deframer::Message> Deframer::next() {
  if (rest_.size() < kFrameHeadBytes) return std::nullopt;
  const std::size_t size = message_bytes(rest_);
  is_too_long_ = size > message_bytes_max_;
  if (is_too_long_ || rest_.size() - kFrameHeadBytes < size) return std::nullopt;
  const Message message{rest_.substr(kFrameHeadBytes, size), rest_[0] != 0};
  rest_.remove_prefix(kFrameHeadBytes + size);
  return message;
}

std::optional<Deframer::Head> Deframer::next_head() const {
  if (rest_.size() < kFrameHeadBytes) return std::nullopt;
  const std::size_t size = message_bytes(rest_);
  if (size > message_bytes_max_) return std::nullopt;
  return Head{size, rest_[0] != 0, rest_.size() - kFrameHeadBytes >= size};
}

void Deframer::clear() {
  rest_ = {};
  keep();
}

void Deframer::keep() {
  if (rest_.empty()) {
    // Most requests arrive in one piece, so that there is nothing to free.
    if (is_held_) std::string().swap(held_);
  } else if (is_held_ && rest_.size() < held_.size() / 2) {
    std::string(rest_).swap(held_);  // frees the memory of a long message
  } else if (is_held_) {
    held_.erase(0, held_.size() - rest_.size());
  } else {
    held_.assign(rest_);
  }
  is_held_ = !rest_.empty();
  rest_ = held_;
}

}  // namespace conclave::front
