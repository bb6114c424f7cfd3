#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace conclave::http {

// Names with their values, in the order in which they came. A name may occur several times.
using Fields = std::vector<std::pair<std::string, std::string>>;

struct Request {
  std::string method{};  // HEAD comes as GET; the server leaves the body out
  std::string path{};    // decoded: any bytes, also "/" and ".." that were written with "%"
  Fields query{};        // decoded; "?stale" has an empty value
  Fields headers{};      // names in lower case
  std::string body{};
  std::string peer_ip{};  // of the client, or of a proxy in between

  // The first value of that name.
  std::optional<std::string_view> parameter(std::string_view name) const;
  std::optional<std::string_view> header(std::string_view lower_case_name) const;
};

// Sets path and query from the target of a request line. Returns false if it is malformed.
bool read_target(std::string_view target, Request& request);

// The bytes of an answer. They are not copied: any number of answers may share one body, and
// bodies may share pieces.
class Body {
 public:
  static std::shared_ptr<const Body> of(std::string text);

  // `piece` must be a literal, or lie in something that was given to keep().
  void append(std::string_view piece);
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
  // The server adds Content-Length and Connection. Control characters become blanks.
  Fields headers{};
  std::shared_ptr<const Body> body{};  // nullptr: empty
  bool closes_connection = false;

  Response with_header(std::string name, std::string value) && {
    headers.emplace_back(std::move(name), std::move(value));
    return std::move(*this);
  }
};

// A line for people, as text/plain.
Response text_response(int status, std::string_view line);
Response json_response(int status, std::shared_ptr<const Body> json);
// One line with a JSON object whose members are texts. Bytes that are not UTF-8 become U+FFFD.
Response json_object_response(int status, const Fields& members);

}  // namespace conclave::http
