#include "conclave/http/message.h"

#include <algorithm>
#include <charconv>

#include "conclave/base/text/utf8.h"

namespace conclave::http {
namespace {

std::optional<std::string_view> first_value(const Fields& fields, std::string_view name) {
  for (const auto& [each, value] : fields) {
    if (each == name) return value;
  }
  return std::nullopt;
}

// `plus`: what a "+" stands for.
std::optional<std::string> percent_decoded(std::string_view text, char plus) {
  std::string bytes;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      bytes += text[i] == '+' ? plus : text[i];
      continue;
    }
    if (text.size() - i < 3) return std::nullopt;
    unsigned char byte = 0;
    const char* const end = text.data() + i + 3;
    if (std::from_chars(end - 2, end, byte, 16).ptr != end) return std::nullopt;
    bytes += static_cast<char>(byte);
    i += 2;
  }
  return bytes;
}

}  // namespace

std::optional<std::string_view> Request::parameter(std::string_view name) const {
  return first_value(query, name);
}

std::optional<std::string_view> Request::header(std::string_view lower_case_name) const {
  return first_value(headers, lower_case_name);
}

bool read_target(std::string_view target, Request& request) {
  // Clients that take this server for a proxy send a whole URL.
  if (target.starts_with("http://") || target.starts_with("https://")) {
    const std::size_t path = target.find('/', target.find("//") + 2);
    target = path == std::string_view::npos ? "/" : target.substr(path);
  }
  const std::size_t mark = std::min(target.find('?'), target.size());
  auto path = percent_decoded(target.substr(0, mark), '+');
  if (!target.starts_with('/') || !path) return false;
  request.path = std::move(*path);
  for (std::string_view rest = target.substr(mark); rest.size() > 1;) {
    rest.remove_prefix(1);
    const std::string_view pair = rest.substr(0, rest.find('&'));
    rest.remove_prefix(pair.size());
    if (pair.empty()) continue;
    const std::size_t equals = std::min(pair.find('='), pair.size());
    auto name = percent_decoded(pair.substr(0, equals), ' ');
    auto value = percent_decoded(pair.substr(std::min(equals + 1, pair.size())), ' ');
    if (!name || !value) return false;
    request.query.emplace_back(std::move(*name), std::move(*value));
  }
  return true;
}

std::shared_ptr<const Body> Body::of(std::string text) {
  auto body = std::make_shared<Body>();
  auto owned = std::make_shared<const std::string>(std::move(text));
  body->append(*owned);
  body->keep(std::move(owned));
  return body;
}

void Body::append(std::string_view piece) {
  if (piece.empty()) return;
  pieces_.push_back(piece);
  size_ += piece.size();
}

std::string Body::text() const {
  std::string all;
  all.reserve(size_);
  for (const std::string_view piece : pieces_) all += piece;
  return all;
}

Response text_response(int status, std::string_view line) {
  return {status, {{"Content-Type", "text/plain; charset=utf-8"}}, Body::of(as_utf8(line) + "\n")};
}

Response json_response(int status, std::shared_ptr<const Body> json) {
  return {status, {{"Content-Type", "application/json"}}, std::move(json)};
}

}  // namespace conclave::http
