#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <variant>

#include "conclave/http/message.h"

namespace conclave::http {

// What a request says about the form of its answer.
struct Framing {
  bool keeps_alive = false;
  bool is_head = false;
};

// Makes requests of the bytes of one connection, with Beast's parser. Pure.
class RequestReader {
 public:
  struct NeedsMore {
    bool awaits_continue = false;  // the client sends its body only after "100 Continue"
  };
  struct Complete {
    Request request;
    Framing framing;
  };
  // The connection is of no further use.
  struct Refused {
    int status;
    std::string why;
  };
  using Step = std::variant<NeedsMore, Complete, Refused>;

  RequestReader(std::size_t head_bytes_max, std::size_t body_bytes_max);
  ~RequestReader();

  void add(std::string_view bytes) { input_ += bytes; }
  Step next();
  // Drops what has been read.
  void clear();
  // The bytes that belong to no complete request yet.
  std::size_t held_bytes() const { return parsed_bytes_ + input_.size(); }

 private:
  struct Parser;
  Step finish();
  Refused too_long() const;

  const std::size_t head_bytes_max_;
  const std::size_t body_bytes_max_;
  std::string input_;
  std::size_t parsed_bytes_ = 0;
  std::unique_ptr<Parser> parser_;  // only while a request is incomplete
};

// The status line and the headers.
std::string head_of(const Response& response, Framing framing);

}  // namespace conclave::http
