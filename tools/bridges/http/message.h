#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace conclave::http {

// Name-value pairs in their original order. A name may occur several times.
using Fields = std::vector<std::pair<std::string, std::string>>;

struct Request {
  std::string method{};  // the HTTP method; the server presents a HEAD request as GET
  std::string path{};    // the percent-decoded path, which may contain any bytes, even ".."
  Fields query{};        // the percent-decoded query parameters; "?stale" has an empty value
  Fields headers{};      // the HTTP headers, with their names in lower case
  std::string body{};
  std::string peer_ip{};  // the IP address of the client, or of its proxy

  // These return the first value of the query parameter or the header, or nullopt if it is absent.
  std::optional<std::string_view> parameter(std::string_view name) const;
  std::optional<std::string_view> header(std::string_view lower_case_name) const;
};

// Parses a request line's target into request.path and request.query. Returns false if malformed.
bool read_target(std::string_view target, Request& request);

// The body of a response, as a list of pieces that are not copied. Responses may share a body, and
// bodies may share pieces.
class Body {
 public:
  static std::shared_ptr<const Body> of(std::string text);

  // `piece` must be a string literal, or point into an object that was passed to keep().
  void append(std::string_view chunk);
  void keep(std::shared_ptr<const void> owner) { owners_.push_back(std::move(owner)); }

  const std::vector<std::string_view>& pieces() const { return pieces_; }
  std::size_t size() const { return size_; }

 private:
  std::vector<std::string_view> pieces_;
  std::vector<std::shared_ptr<const void>> owners_;
  std::size_t size_ = 0;
};

struct Response {
  int status = 200;
  // The server adds Content-Length and Connection. Control characters in headers become spaces.
  Fields headers{};
  std::shared_ptr<const Body> body{};  // the content to send, or nullptr for an empty body
  bool closes_connection = false;

  Response with_header(std::string name, std::string value) && {
    headers.emplace_back(std::move(name), std::move(value));
    return std::move(*this);
  }
};

Response text_response(int status, std::string_view line);
Response json_response(int status, std::shared_ptr<const Body> json);
// Returns a response with a one-line JSON object of strings. Invalid UTF-8 becomes U+FFFD.
Response json_object_response(int status, const Fields& members);

}  // namespace conclave::http
