#include <algorithm>
#include <cstdint>
#include <limits>
#include <string>

#include <boost/beast/http/buffer_body.hpp>
#include <boost/beast/http/parser.hpp>

#include "conclave/runner/health/probe_protocols.h"

namespace conclave {
namespace {

using AnswerParser = boost::beast::http::response_parser<boost::beast::http::buffer_body>;

// With one more read it stays below the 64 KiB of a field at which Beast throws.
constexpr std::uint32_t kAnswerHeadBytesMax = 60'000;

std::string probe_request(const ProbeTarget& target) {
  std::string request = "GET " + target.path + " HTTP/1.1\r\nHost: " + target.authority() + "\r\n";
  bool names_agent = false;
  for (const auto& [name, value] : target.headers) {
    names_agent = names_agent || name == "user-agent";
    if (name != "host") request.append(name).append(": ").append(value).append("\r\n");
  }
  return request + (names_agent ? "" : "User-Agent: conclave\r\n") + "Connection: close\r\n\r\n";
}

// Takes the head of an answer from `input`, in the strict form that Beast reads. Health pages are
// often shell scripts, which end lines with LF alone, or send a status line and nothing else.
Result<std::string> take_answer_head(ProbeConnection& connection, std::string& input) {
  std::string head;
  for (bool is_open = true;;) {
    const std::size_t end = input.find('\n');
    if (head.size() + std::min(end, input.size()) > kAnswerHeadBytesMax ||
        (head.empty() && std::min(end, input.size()) > 1024)) {
      return Error{Errc::io, head.empty() ? "the answer is no HTTP" : "the head is too long"};
    }
    if (end == std::string::npos) {
      if (!is_open && !head.empty() && input.empty()) return head + "\r\n";
      if (!is_open) return Error{Errc::io, "the connection was closed within the answer"};
      const Result<bool> more = connection.receive(input);
      if (!more) return more.error();
      is_open = *more;
      continue;
    }
    std::string line = input.substr(0, end);
    input.erase(0, end + 1);
    if (line.ends_with('\r')) line.pop_back();
    if (head.empty() && !line.starts_with("HTTP/")) return Error{Errc::io, "it answers " + line};
    if (head.empty() && std::ranges::count(line, ' ') == 1) line += ' ';
    head.append(line).append("\r\n");
    if (line.empty()) return head;
  }
}

Result<void> skip_answer_body(ProbeConnection& connection, AnswerParser& parser,
                              std::string& input) {
  namespace http = boost::beast::http;
  boost::beast::error_code error;
  for (bool needs_more = input.empty(); !parser.is_done();) {
    if (needs_more) {
      if (input.size() > kAnswerHeadBytesMax) return Error{Errc::io, "the answer is no HTTP"};
      const Result<bool> more = connection.receive(input);
      if (!more) return more.error();
      if (!*more && parser.need_eof()) return {};
      if (!*more) return Error{Errc::io, "the connection was closed within the answer"};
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
    const Result<std::string> head = take_answer_head(connection, input);
    if (!head) return head.error();
    AnswerParser parser;
    parser.header_limit(2 * kAnswerHeadBytesMax);
    parser.body_limit(std::numeric_limits<std::uint64_t>::max());
    boost::beast::error_code error;
    parser.put(boost::asio::buffer(*head), error);
    if (error) return Error{Errc::io, "the answer is no HTTP: " + error.message()};
    const auto status = static_cast<int>(parser.get().result_int());
    if (status / 100 == 1 && status != 101) continue;  // the final answer follows
    const bool is_expected = std::ranges::any_of(target.statuses, [status](const auto& range) {
      return range.first <= status && status <= range.second;
    });
    if (!is_expected) return Error{Errc::io, "it answers " + head->substr(0, head->find('\r'))};
    return skip_answer_body(connection, parser, input);
  }
}

}  // namespace conclave
