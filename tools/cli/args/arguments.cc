#include "conclave/base/text/numbers.h"
#include "conclave/base/text/saved_text.h"
#include "conclave/base/text/split.h"
#include "conclave/cli/args/input_rules.h"
#include "conclave/cli/args/parse.h"

namespace conclave::cli {

const Arguments::Value& Arguments::value(FlagId flag) const {
  const auto found = values_.find(flag);
  CONCLAVE_CHECK(found != values_.end(), flag.name);
  return found->second;
}

bool Arguments::is_in_effect(FlagId flag) const {
  return flag.kind == ValueKind::boolean ? get(BooleanFlag(flag.name)) : has(flag);
}
bool Arguments::get(BooleanFlag flag) const {
  return parse_boolean(value(flag).text).value_or(false);
}
std::int64_t Arguments::get(NumberFlag flag) const {
  return parse_number(value(flag).text).value_or(0);
}
std::chrono::milliseconds Arguments::get(DurationFlag flag) const {
  return parse_duration(value(flag).text).value_or(std::chrono::milliseconds(0));
}
std::string Arguments::raw_text(FlagId flag) const {
  return value(flag).raw_text.value_or(value(flag).text);
}
std::vector<std::string> Arguments::list(TextFlag flag) const {
  std::vector<std::string> chunks;
  for (const std::string_view chunk : items_of(value(flag).text, ',')) {
    if (!chunk.empty()) chunks.emplace_back(chunk);
  }
  return chunks;
}

std::vector<std::string> Arguments::get(RepeatedFlag flag) const {
  if (!has(flag)) return {};
  const std::vector<std::string_view> parts = split_at(value(flag).text, '\0');
  return {parts.begin(), parts.end()};
}

Result<std::map<std::string, std::string>> Arguments::pairs(ListFlag flag) const {
  std::map<std::string, std::string> values;
  for (const std::string_view item : items_of(value(flag).text, '\0')) {
    if (item.empty()) continue;
    const std::string pair(item);
    const std::size_t equals = pair.find('=');
    if (equals == 0 || equals == std::string::npos) {
      return usage_error(dashed(flag) + " takes NAME=VALUE,NAME=VALUE, not " + pair);
    }
    values[pair.substr(0, equals)] = pair.substr(equals + 1);
  }
  return values;
}

Result<void> Arguments::read_password_files(const FileReader& read) {
  for (const TextFlag file : {kPasswordFileFlag, kDestPasswordFileFlag}) {
    if (!takes(file) || !has(file)) continue;
    const Value& named = value(file);
    const Result<std::string> bytes = read(named.text);
    if (!bytes) return Error{Errc::io, named.origin + ": " + bytes.error().message};
    const std::string password = password_in(*bytes);
    if (password.empty()) {
      return Error{Errc::io, named.origin + ": the first line of " + named.text + " is empty"};
    }
    if (const Result<void> known = check_encoding(password); !known)
      return Error{Errc::io, named.origin + ": " + named.text + ": " + known.error().message};
    const std::string raw = bytes->starts_with(password + '\r') ? password + '\r' : password;
    if (file == kPasswordFileFlag) {
      values_[kPasswordFlag] = {
          .text = password, .given = true, .origin = named.origin, .raw_text = raw};
      continue;
    }
    std::string& login = values_[kDestUserFlag].text;
    if (login.empty() || login.contains(':')) {
      return usage_error(named.origin + " needs --dest-user with a NAME alone");
    }
    values_[kDestUserFlag].raw_text = (login + ":").append(raw);
    login += ":" + password;
  }
  return {};
}

std::optional<std::int64_t> parse_number(std::string_view text) {
  return parse_integer<std::int64_t>(text);
}

std::optional<std::uint64_t> parse_member(std::string_view text) {
  return parse_integer<std::uint64_t>(text, 16);
}

std::optional<std::int64_t> parse_lease(std::string_view text) {
  const auto value = parse_member(text);
  if (!value) return std::nullopt;
  return static_cast<std::int64_t>(*value);
}

}  // namespace conclave::cli
