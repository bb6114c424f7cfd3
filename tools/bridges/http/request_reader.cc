#include "conclave/http/request_reader.h"

#include <algorithm>
#include <cstdint>
#include <stdexcept>
#include <utility>

#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/status.hpp>
#include <boost/beast/http/string_body.hpp>

#include "conclave/base/text/format.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/utf8.h"

namespace conclave::http {

namespace beast_http = boost::beast::http;

struct RequestReader::Parser : beast_http::request_parser<beast_http::string_body> {
  bool has_continued = false;
};

RequestReader::RequestReader(std::size_t head_bytes_max, std::size_t body_bytes_max)
    : head_bytes_max_(head_bytes_max), body_bytes_max_(body_bytes_max) {}

RequestReader::~RequestReader() = default;

RequestReader::Step RequestReader::next() {
  if (!parser_) {
    // Some clients send a line end after a body (RFC 9112, section 2.2).
    input_.erase(0, input_.find_first_not_of("\r\n"));
    if (input_.empty()) return NeedsMore{};
    // Refuse a TLS handshake. Otherwise Beast would wait for a newline, and the client would hang.
    if (input_.front() == '\x16') return Refused{400, "this port speaks HTTP without TLS"};
    // Keep the parser non-eager: an eager Beast 1.74 overlooks a Content-Length above the limit.
    parser_ = std::make_unique<Parser>();
    parser_->header_limit(static_cast<std::uint32_t>(head_bytes_max_));
    parser_->body_limit(body_bytes_max_);
  }
  boost::beast::error_code error;
  while (!error && !parser_->is_done() && !input_.empty()) {
    const bool in_head = !parser_->is_header_done();
    std::size_t used = 0;
    try {
      // Recent Beast versions refuse a chunk header over 8 KiB, but only if it arrives incomplete.
      // Parse 8 KiB first, so that the response does not depend on how the request was split.
      const std::size_t first_bytes = !in_head && parser_->chunked() ? 8192 : input_.size();
      used = parser_->put(boost::asio::buffer(input_, first_bytes), error);
      if (error == beast_http::error::need_more && first_bytes < input_.size()) {
        used += parser_->put(boost::asio::buffer(input_) + used, error = {});
      }
    } catch (const std::length_error&) {
      // Beast cannot store a field of 64 KiB, and its limit for the head does not cover trailers.
      return Refused{431, "a header or trailer field is too long"};
    }
    input_.erase(0, used);
    parsed_bytes_ += used;
    // Beast leaves input unparsed while it waits for the end of the head.
    const std::size_t head_bytes =
        error == beast_http::error::need_more ? held_bytes() : parsed_bytes_;
    if (in_head && (head_bytes > head_bytes_max_ || error == beast_http::error::header_limit)) {
      return Refused{431, formatted("the head is longer than {} bytes", head_bytes_max_)};
    }
  }
  if (error == beast_http::error::body_limit) return too_long();
  // Recent Beast versions apply the header limit to the trailers too.
  if (error == beast_http::error::header_limit) return Refused{431, "the trailers are too long"};
  if (error && error != beast_http::error::need_more) {
    return Refused{400, "this is no HTTP/1.1 request: " + error.message()};
  }
  if (parser_->is_done()) return finish();
  // Beast does not limit the bytes of chunk headers and trailers, so limit them here.
  if (held_bytes() > head_bytes_max_ + 2 * body_bytes_max_) return too_long();
  const bool expects =
      parser_->is_header_done() && boost::beast::iequals(parser_->get()["expect"], "100-continue");
  return NeedsMore{expects && !std::exchange(parser_->has_continued, true)};
}

void RequestReader::clear() {
  std::string().swap(input_);
  parsed_bytes_ = 0;
  parser_.reset();
}

RequestReader::Refused RequestReader::too_long() const {
  return {413, formatted("the body is longer than {} bytes", body_bytes_max_)};
}

RequestReader::Step RequestReader::finish() {
  const std::unique_ptr<Parser> parser = std::move(parser_);
  parsed_bytes_ = 0;
  input_.shrink_to_fit();
  auto& message = parser->get();
  Request request;
  for (const auto& field : message) {
    std::string name = lower_cased(std::string(field.name_string()));
    if (name == "transfer-encoding" && !boost::beast::iequals(field.value(), "chunked")) {
      return Refused{501, "the only Transfer-Encoding is chunked"};
    }
    request.headers.emplace_back(std::move(name), std::string(field.value()));
  }
  if (!read_target({message.target().data(), message.target().size()}, request)) {
    return Refused{400, "the path or the query is malformed"};
  }
  const Framing framing{parser->keep_alive(), message.method() == beast_http::verb::head};
  request.method = framing.is_head ? "GET" : std::string(message.method_string());
  request.body = std::move(message.body());
  return Complete{std::move(request), framing};
}

std::string head_of(const Response& response, Framing framing) {
  const auto status = beast_http::int_to_status(static_cast<unsigned>(response.status));
  std::string head = formatted("HTTP/1.1 {} ", response.status);
  head += std::string(beast_http::obsolete_reason(status));
  const auto add = [&head](std::string_view name, std::string_view value) {
    head += "\r\n";
    const auto begin = static_cast<std::ptrdiff_t>(head.size());
    head.append(name).append(": ").append(value);
    std::replace_if(head.begin() + begin, head.end(), is_ascii_control, ' ');
  };
  for (const auto& [name, value] : response.headers) add(name, value);
  // Browsers must never interpret user-supplied text in a response as HTML.
  add("X-Content-Type-Options", "nosniff");
  add("Content-Length", std::to_string(response.body ? response.body->size() : 0));
  add("Connection", framing.keeps_alive ? "keep-alive" : "close");
  return head + "\r\n\r\n";
}

}  // namespace conclave::http
