#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include <google/protobuf/message_lite.h>

namespace conclave::front {

// gRPC's frame around a message: a byte that says whether the message is compressed, and its length
// as four bytes in big-endian order.
inline constexpr std::size_t kFrameHeadBytes = 5;

std::string frame_head(std::size_t message_bytes);
// The length that a frame names. At least its head must be there.
std::size_t message_bytes(std::string_view frame);
std::string framed(const google::protobuf::MessageLite& message);
// The same if the caller has just called ByteSizeLong().
std::string framed(const google::protobuf::MessageLite& message, std::size_t size);

// Splits the bytes of a request into messages, in whatever pieces the bytes arrive.
//
//   deframer.add(bytes);
//   while (const auto message = deframer.next()) take(message->bytes);
//   deframer.keep();  // `bytes` may be freed now
class Deframer {
 public:
  struct Message {
    std::string_view bytes;  // valid until add() or keep()
    bool is_compressed = false;
  };

  struct Head {
    std::size_t size = 0;
    bool is_compressed = false;
    bool has_arrived = false;  // the whole message
  };

  explicit Deframer(std::size_t message_bytes_max) : message_bytes_max_(message_bytes_max) {}

  void add(std::string_view bytes);
  // The next message; nothing if it has not arrived completely.
  std::optional<Message> next();
  void keep();
  // Drops the bytes that next() has not returned.
  void clear();

  // The head of the next message; nothing if it has not arrived, or names too long a message.
  std::optional<Head> next_head() const;
  std::size_t held_bytes() const { return rest_.size(); }

  // Whether the next message is longer than allowed, as its frame says. next() then returns no
  // more.
  bool is_too_long() const { return is_too_long_; }
  // Whether there are bytes that next() has not returned.
  bool has_rest() const { return !rest_.empty(); }

 private:
  const std::size_t message_bytes_max_;
  std::string held_;
  std::string_view rest_;  // part of held_, or of the bytes added last
  bool is_held_ = false;   // whether rest_ is part of held_
  bool is_too_long_ = false;
};

}  // namespace conclave::front
