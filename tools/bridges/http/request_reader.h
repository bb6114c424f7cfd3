#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <variant>

#include "conclave/http/message.h"

namespace conclave::http {

// The properties of a request that determine how its response is sent.
struct Framing {
  bool keeps_alive = false;
  bool is_head = false;
};

// Parses the bytes of one connection into HTTP requests, using Boost.Beast. The class is pure.
class RequestReader {
 public:
  struct NeedsMore {
    bool awaits_continue = false;  // true if the client waits for "100 Continue" to send its body
  };
  struct Complete {
    Request request;
    Framing framing;
  };
  // The request is invalid. The caller must respond with `status`, and then close the connection.
  struct Refused {
    int status;
    std::string why;
  };
  using Step = std::variant<NeedsMore, Complete, Refused>;

  RequestReader(std::size_t head_bytes_max, std::size_t body_bytes_max);
  ~RequestReader();

  void add(std::string_view bytes) { input_ += bytes; }
  Step next();
  // Discards all buffered input, including a partly parsed request.
  void clear();
  // Returns the number of received bytes that are not yet part of a complete request.
  std::size_t held_bytes() const { return parsed_bytes_ + input_.size(); }

 private:
  struct Parser;
  Step finish();
  Refused too_long() const;

  const std::size_t head_bytes_max_;
  const std::size_t body_bytes_max_;
  std::string input_;
  std::size_t parsed_bytes_ = 0;
  std::unique_ptr<Parser> parser_;  // the incomplete request's parser, or null if there is none
};

std::string head_of(const Response& response, Framing framing);

}  // namespace conclave::http
