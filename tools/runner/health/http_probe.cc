#include <algorithm>
#include <cstdint>
#include <limits>
#include <string>

#include <boost/beast/http/buffer_body.hpp>
#include <boost/beast/http/parser.hpp>

#include "conclave/base/text/format.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/text.h"
#include "conclave/runner/health/probe_connection.h"

namespace conclave {
namespace {

using ResponseParser = boost::beast::http::response_parser<boost::beast::http::buffer_body>;

// Leaves room for one more read below 64 KiB, the field size at which Beast throws.
constexpr std::uint32_t kResponseHeadBytesMax = 60'000;
constexpr char kClosedWithinResponse[] = "the connection was closed within the answer";

std::string probe_request(const ProbeTarget& target) {
  std::string request =
      formatted("{} {} HTTP/1.1\r\nHost: {}\r\n", target.method, target.path, target.authority());
  bool names_agent = false;
  for (const auto& [name, value] : target.headers) {
    names_agent = names_agent || name == "user-agent";
    if (name != "host") request.append(name).append(": ").append(value).append("\r\n");
  }
  if (!names_agent) request += "User-Agent: conclave\r\n";
  if (!target.body.empty() || (target.method != "GET" && target.method != "HEAD")) {
    request += formatted("Content-Length: {}\r\n", target.body.size());
  }
  return request + "Connection: close\r\n\r\n" + target.body;
}

// The parts of a response's head that a check needs. Health pages are often shell scripts, which
// end lines with a bare LF, omit the empty line, or send only a status line. Beast's parser is
// strict, so it gets a head that is rebuilt from these parts.
struct ResponseHead {
  std::string status_line{};
  std::string framing{};  // the header that delimits the body; empty: read until EOF

  void add(std::string_view line) {
    const std::size_t colon = std::min(line.find(':'), line.size());
    const std::string name = lower_cased(line.substr(0, colon));
    const std::string value(trimmed(line.substr(std::min(colon + 1, line.size()))));
    const bool is_number = !value.empty() && value.find_first_not_of("0123456789") == value.npos;
    if (name == "transfer-encoding" || (name == "content-length" && is_number && framing.empty())) {
      framing = formatted("{}: {}\r\n", name, value);
    }
  }

  std::string for_beast() const {
    const std::size_t blank = std::min(status_line.find(' '), status_line.size());
    const std::string_view status = trimmed(std::string_view(status_line).substr(blank));
    return formatted("HTTP/1.1 {} \r\n{}\r\n", status.substr(0, 3), framing);
  }
};

Result<ResponseHead> take_response_head(ProbeConnection& connection, bool has_tls,
                                        std::string& input) {
  ResponseHead head;
  std::size_t bytes = 0;
  for (bool is_open = true;;) {
    const std::size_t end = input.find('\n');
    const bool is_first = bytes == 0;
    if (bytes + std::min(end, input.size()) > (is_first ? 1024 : kResponseHeadBytesMax)) {
      return Error{Errc::io, is_first ? "the answer is no HTTP" : "the head is too long"};
    }
    if (end == std::string::npos) {
      if (!is_open && is_first) return Error{Errc::io, kClosedWithinResponse};
      if (!is_open) {
        input.clear();
        return head;
      }
      const bool is_unframed = !is_first && head.framing.empty();
      const Result<bool> more = connection.receive(input, is_unframed && !has_tls);
      if (!more) return more.error();
      is_open = *more;
      continue;
    }
    std::string line = input.substr(0, end);
    input.erase(0, end + 1);
    bytes += end + 1;
    if (line.ends_with('\r')) line.pop_back();
    if (is_first && !line.starts_with("HTTP/")) return Error{Errc::io, "it answers " + line};
    if (line.empty()) return head;
    if (is_first) {
      head.status_line = std::move(line);
    } else {
      head.add(line);
    }
  }
}

Result<void> skip_response_body(ProbeConnection& connection, bool has_tls, ResponseParser& parser,
                                std::string& input) {
  namespace http = boost::beast::http;
  boost::beast::error_code error;
  for (bool needs_more = input.empty(); !parser.is_done();) {
    if (needs_more) {
      if (input.size() > kResponseHeadBytesMax) return Error{Errc::io, "the answer is no HTTP"};
      const Result<bool> more = connection.receive(input, parser.need_eof() && !has_tls);
      if (!more) return more.error();
      if (!*more && parser.need_eof()) return {};
      if (!*more) return Error{Errc::io, kClosedWithinResponse};
    }
    char unread[4096];
    parser.get().body().data = unread;
    parser.get().body().size = sizeof(unread);
    input.erase(0, parser.put(boost::asio::buffer(input), error));
    if (error && error != http::error::need_more && error != http::error::need_buffer) {
      return Error{Errc::io, "the answer is no HTTP: " + error.message()};
    }
    needs_more = input.empty() || error == http::error::need_more;
  }
  return {};
}

}  // namespace

Result<void> ask_by_http(ProbeConnection& connection, const ProbeTarget& target) {
  if (Result<void> sent = connection.send(probe_request(target)); !sent) return sent;
  for (std::string input;;) {
    const Result<ResponseHead> head = take_response_head(connection, target.has_tls, input);
    if (!head) return head.error();
    ResponseParser parser;
    parser.skip(target.method == "HEAD");
    parser.header_limit(2 * kResponseHeadBytesMax);
    parser.body_limit(std::numeric_limits<std::uint64_t>::max());
    boost::beast::error_code error;
    const std::string strict = head->for_beast();
    parser.put(boost::asio::buffer(strict), error);
    if (error) return Error{Errc::io, "the answer is no HTTP: " + error.message()};
    const auto status = static_cast<int>(parser.get().result_int());
    if (status / 100 == 1 && status != 101) continue;  // the final answer follows
    const bool is_expected = std::ranges::any_of(target.statuses, [status](const auto& range) {
      return range.first <= status && status <= range.second;
    });
    if (!is_expected) return Error{Errc::io, "it answers " + head->status_line};
    return skip_response_body(connection, target.has_tls, parser, input);
  }
}

}  // namespace conclave
