#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/front/http/http2_session.h"

namespace conclave::front {

enum FrameType : std::uint8_t {
  data = 0,
  headers = 1,
  priority = 2,
  rst_stream = 3,
  settings = 4,
  push_promise = 5,
  ping = 6,
  goaway = 7,
  window_update = 8,
  continuation = 9,
};
enum FrameFlag : std::uint8_t { none = 0, end_stream = 1, ack = 1, end_headers = 4, padded = 8 };
enum ErrorCode : std::uint32_t {
  no_error = 0,
  protocol_error = 1,
  flow_control_error = 3,
  stream_closed = 5,
  frame_size_error = 6,
  refused_stream = 7,
  compression_error = 9,
  enhance_your_calm = 11,
};

struct Frame {
  FrameType type = data;
  std::uint8_t flags = none;
  std::uint32_t stream = 0;
  std::string payload{};

  std::string encoded() const;
  // Of GOAWAY and RST_STREAM.
  std::uint32_t error_code() const;
};

std::string big_endian(std::uint32_t value, int bytes = 4);
inline std::string concatenated(const std::vector<Frame>& frames) {
  std::string bytes;
  for (const Frame& frame : frames) bytes += frame.encoded();
  return bytes;
}

inline constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

// A header field that no table knows (RFC 7541, section 6.2.2).
std::string literal(std::string_view name, std::string_view value);
// The head of a call, with more fields after it.
std::string call_head(std::string_view more = {});

// A session, and a client that speaks in frames.
class SessionTest : public ::testing::Test, public Http2Session::Host {
 protected:
  // Records a request, and answers only what the test says.
  class Recorded final : public Exchange {
   public:
    using Exchange::consume;
    using Exchange::finish;
    using Exchange::respond;
    using Exchange::respond_and_finish;
    using Exchange::send;

    void on_begin() override {}
    void on_body(std::string_view bytes) override { body += bytes; }
    void on_end() override { has_ended = true; }
    void on_drained() override { ++drained; }
    void on_close() override { is_closed = true; }

    std::string path;
    bool is_too_long = false;
    std::string body;
    bool has_ended = false;
    int drained = 0;
    bool is_closed = false;
  };

  void begin(const Http2Session::Limits& limits = {});

  // False if the session takes nothing more.
  bool receive(std::string_view bytes) { return session_->receive(bytes); }
  bool receive(const std::vector<Frame>& frames) { return receive(concatenated(frames)); }

  // What the session has to say, at most about so many bytes at a time.
  std::vector<Frame> written(std::size_t bytes_max = 1 << 20);

  std::shared_ptr<Exchange> open(const Fields& head) override;
  void output_is_due() override { ++due_; }
  void on_reset() override { ++resets_; }
  void on_ping() override { ++pings_; }
  void on_pong() override { ++pongs_; }

  std::unique_ptr<Http2Session> session_;
  std::vector<std::shared_ptr<Recorded>> requests_;
  int due_ = 0;
  int pings_ = 0;
  int resets_ = 0;
  int pongs_ = 0;
};

}  // namespace conclave::front
