#include "conclave/pipe/request.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <utility>

#include "conclave/base/text/base64.h"
#include "conclave/base/timeout.h"

namespace conclave::pipe_bridge {
namespace {

bool has_only_texts(const Json& values) {
  return std::all_of(values.begin(), values.end(),
                     [](const Json& value) { return value.is_string(); });
}

}  // namespace

Result<Request> Request::parse(std::string_view line) {
  // The parser would take a zero byte for the end of the line.
  const bool has_zero = line.contains('\0');
  Json fields = Json::parse(line, nullptr, /*allow_exceptions=*/false);
  if (has_zero || !fields.is_object()) {
    return Error{Errc::invalid_argument, "a line must be one JSON object, in UTF-8"};
  }
  Request request(std::move(fields));
  request.id_ = request.needed_number("id");
  if (!request.flaw_.empty()) return Error{Errc::invalid_argument, request.flaw_};
  return request;
}

// Moves the value out, because copying deeply nested JSON could overflow the stack.
Json Request::take(const char* field) {
  const auto found = fields_.find(field);
  if (found == fields_.end()) return nullptr;
  Json value = std::move(*found);
  fields_.erase(found);
  return value;
}

void Request::refuse(const char* field, const char* rule) {
  if (flaw_.empty()) flaw_ = std::string(field) + " must " + rule;
}

bool Request::has_op(const char* op) const {
  const auto found = fields_.find("op");
  return found != fields_.end() && found->is_string() && found->get_ref<const std::string&>() == op;
}

std::optional<std::string> Request::text(const char* field) {
  Json value = take(field);
  if (value.is_string()) return std::move(value.get_ref<std::string&>());
  if (!value.is_null()) refuse(field, "be a string");
  return std::nullopt;
}

std::optional<std::int64_t> Request::number(const char* field) {
  constexpr std::uint64_t kLargest = std::numeric_limits<std::int64_t>::max();
  const Json value = take(field);
  if (value.is_number_unsigned() && value.get<std::uint64_t>() <= kLargest) {
    return value.get<std::int64_t>();
  }
  if (!value.is_null()) refuse(field, "be a whole number from 0 to 2^63 - 1");
  return std::nullopt;
}

std::optional<Duration> Request::duration(const char* field) {
  const std::optional<std::int64_t> length_ms = number(field);
  if (!length_ms) return std::nullopt;
  return Timeout(std::chrono::milliseconds(*length_ms)).length();
}

bool Request::flag(const char* field) {
  const Json value = take(field);
  if (value.is_boolean()) return value.get<bool>();
  if (!value.is_null()) refuse(field, "be true or false");
  return false;
}

std::vector<std::string> Request::texts(const char* field) {
  const Json value = take(field);
  if (value.is_array() && has_only_texts(value)) return value.get<std::vector<std::string>>();
  if (!value.is_null()) refuse(field, "be a list of strings");
  return {};
}

std::vector<std::int64_t> Request::numbers(const char* field) {
  const Json value = take(field);
  const auto is_number = [](const Json& each) { return each.is_number_unsigned(); };
  if (value.is_array() && std::all_of(value.begin(), value.end(), is_number))
    return value.get<std::vector<std::int64_t>>();
  if (!value.is_null()) refuse(field, "be a list of whole numbers");
  return {};
}

std::map<std::string, std::string> Request::named_texts(const char* field) {
  const Json value = take(field);
  if (value.is_object() && has_only_texts(value)) {
    return value.get<std::map<std::string, std::string>>();
  }
  if (!value.is_null()) refuse(field, "be an object whose values are strings");
  return {};
}

std::vector<Request> Request::objects(const char* field) {
  Json value = take(field);
  if (value.is_null()) return {};
  const auto is_object = [](const Json& each) { return each.is_object(); };
  std::vector<Request> objects;
  if (value.is_array() && std::all_of(value.begin(), value.end(), is_object)) {
    for (Json& each : value) objects.push_back(Request(std::move(each)));
  } else {
    refuse(field, "be a list of objects");
  }
  return objects;
}

std::string Request::needed_text(const char* field) {
  std::string value = text(field).value_or("");
  if (value.empty()) refuse(field, "not be empty");
  return value;
}

std::int64_t Request::needed_number(const char* field) {
  const std::optional<std::int64_t> value = number(field);
  if (!value) refuse(field, "be given");
  return value.value_or(0);
}

std::string Request::needed_bytes(const char* field) {
  const std::optional<std::string> encoded = text(field);
  std::optional<std::string> bytes = encoded ? from_base64(*encoded) : std::nullopt;
  if (!bytes) refuse(field, "be given in base64");
  return std::move(bytes).value_or("");
}

Result<void> Request::check() const {
  if (!flaw_.empty()) return Error{Errc::invalid_argument, flaw_};
  if (fields_.empty()) return {};
  constexpr std::size_t kQuotedBytesMax = 100;
  return Error{Errc::invalid_argument, "this operation has no field \"" +
                                           fields_.begin().key().substr(0, kQuotedBytesMax) + "\""};
}

}  // namespace conclave::pipe_bridge
