#include "conclave/http/message.h"

#include <algorithm>

#include <absl/strings/str_replace.h>
#include <nlohmann/json.hpp>

#include "conclave/base/text/split.h"
#include "conclave/base/text/url.h"
#include "conclave/base/text/utf8.h"

namespace conclave::http {
namespace {

std::optional<std::string_view> first_value(const Fields& fields, std::string_view name) {
  for (const auto& [each, value] : fields) {
    if (each == name) return value;
  }
  return std::nullopt;
}

// Percent-decodes `text`, replacing "+" with `plus`. Returns nullopt for a malformed escape.
std::optional<std::string> unescaped(std::string_view text, const char* plus) {
  std::string bytes = percent_decoded(absl::StrReplaceAll(std::string(text), {{"+", plus}}));
  // Each escape that is well formed makes the text two bytes shorter.
  if (std::ssize(text) - std::ssize(bytes) != 2 * std::ranges::count(text, '%')) return {};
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
  // A client that treats this server as a proxy sends an absolute URL.
  if (target.starts_with("http://") || target.starts_with("https://")) {
    const std::size_t path = target.find('/', target.find("//") + 2);
    target = path == std::string_view::npos ? "/" : target.substr(path);
  }
  if (!target.starts_with('/')) return false;
  auto path = unescaped(take_until(target, '?'), "+");
  if (!path) return false;
  request.path = std::move(*path);
  for (std::string_view pair : split_at(target, '&')) {
    if (pair.empty()) continue;
    auto name = unescaped(take_until(pair, '='), " ");
    auto value = unescaped(pair, " ");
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

void Body::append(std::string_view chunk) {
  if (chunk.empty()) return;
  pieces_.push_back(chunk);
  size_ += chunk.size();
}

Response text_response(int status, std::string_view line) {
  return {status, {{"Content-Type", "text/plain; charset=utf-8"}}, Body::of(as_utf8(line) + "\n")};
}

Response json_response(int status, std::shared_ptr<const Body> json) {
  return {status, {{"Content-Type", "application/json"}}, std::move(json)};
}

Response json_object_response(int status, const Fields& members) {
  nlohmann::ordered_json object;
  for (const auto& [name, value] : members) object[name] = as_utf8(value);
  return json_response(status, Body::of(object.dump() + "\n"));
}

}  // namespace conclave::http
