#include "conclave/session/fields.h"

#include <algorithm>

#include "conclave/base/text/display.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/split.h"

namespace conclave::session {
namespace {

void append_escaped(std::string& out, std::string_view text) {
  for (const char c : text) {
    if (c == '\\' || c == '\n') out += '\\';
    out += c == '\n' ? 'n' : c;
  }
}

std::string unescape(std::string_view text) {
  if (!text.contains('\\')) return std::string(text);
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\' && i + 1 < text.size()) {
      ++i;
      out += text[i] == 'n' ? '\n' : text[i];
    } else {
      out += text[i];
    }
  }
  return out;
}

}  // namespace

std::string Fields::text(std::string_view name) const {
  const auto found = fields_.find(name);
  return found == fields_.end() ? std::string() : found->second;
}

void Fields::set_lines(std::string name, const std::vector<std::string>& lines) {
  if (!lines.empty()) set(std::move(name), joined(lines, "\n") + "\n");
}

std::vector<std::string> Fields::lines(std::string_view name) const {
  const std::string value = text(name);
  const std::vector<std::string_view> parts = split_at(value, '\n');
  return std::vector<std::string>(parts.begin(), parts.end() - 1);
}

std::optional<std::int64_t> Fields::number(std::string_view name, std::int64_t absent) const {
  const auto found = fields_.find(name);
  if (found == fields_.end()) return absent;
  return parse_integer<std::int64_t>(found->second);
}

std::int64_t Fields::bounded_number(std::string_view name) const {
  return std::clamp<std::int64_t>(number(name).value_or(0), 0, std::int64_t{1} << 48);
}

std::map<std::string, std::string> Fields::below(std::string_view prefix) const {
  std::map<std::string, std::string> found;
  for (auto field = fields_.lower_bound(prefix);
       field != fields_.end() && field->first.starts_with(prefix); ++field) {
    found.emplace(field->first.substr(prefix.size()), field->second);
  }
  return found;
}

std::string Fields::encode() const {
  std::size_t bytes = 0;
  for (const auto& [name, value] : fields_) bytes += name.size() + value.size() + 2;
  std::string out;
  out.reserve(bytes);
  for (const auto& [name, value] : fields_) {
    out.append(name).push_back('=');
    append_escaped(out, value);
    out.push_back('\n');
  }
  return out;
}

std::optional<Fields> Fields::decode(std::string_view text) {
  if (!text.empty() && !text.ends_with('\n')) return std::nullopt;
  Fields fields;
  while (!text.empty()) {
    const std::string_view line = take_until(text, '\n');
    const std::size_t equals = line.find('=');
    if (equals == std::string_view::npos) return std::nullopt;
    // encode() has sorted the names, so the end is nearly always the right place.
    fields.fields_.insert_or_assign(fields.fields_.end(), std::string(line.substr(0, equals)),
                                    unescape(line.substr(equals + 1)));
  }
  return fields;
}

std::string_view FieldCodec::full_name(std::string_view name) {
  if (prefix_size_ == 0) return name;
  return prefixed_name_.erase(prefix_size_).append(name);
}

void FieldCodec::always(const char* name, std::string& text) {
  if (!reads_) return fields_.set(std::string(full_name(name)), text);
  text = fields_.text(full_name(name));
}

void FieldCodec::always(const char* name, std::int64_t& number) {
  if (!reads_) return fields_.set(std::string(full_name(name)), number);
  number = fields_.bounded_number(full_name(name));
}

void FieldCodec::always(const char* name, std::chrono::milliseconds& length) {
  if (!reads_) return fields_.set(std::string(full_name(name)), length.count());
  length = std::chrono::milliseconds(fields_.bounded_number(full_name(name)));
}

void FieldCodec::if_set(const char* name, std::string& text) {
  if (reads_ || !text.empty()) always(name, text);
}

void FieldCodec::if_set(const char* name, std::int64_t& number) {
  if (reads_ || number != 0) always(name, number);
}

void FieldCodec::if_set(const char* name, std::vector<std::string>& lines) {
  if (!reads_) return fields_.set_lines(std::string(full_name(name)), lines);
  lines = fields_.lines(full_name(name));
}

void FieldCodec::if_set(const char* name, bool& flag) {
  if (reads_) flag = fields_.has(full_name(name));
  if (!reads_ && flag) fields_.set(std::string(full_name(name)), 1);
}

void FieldCodec::if_set(const char* name, bool& flag, std::string& reason) {
  if (reads_) flag = fields_.has(full_name(name));
  if (reads_ || flag) always(name, reason);
}

void FieldCodec::always_unbounded(const char* name, std::int64_t& number) {
  if (!reads_) return fields_.set(std::string(full_name(name)), number);
  number = fields_.number(full_name(name)).value_or(0);
}

void FieldCodec::if_set_unbounded(const char* name, std::int64_t& number) {
  if (reads_ || number != 0) always_unbounded(name, number);
}

void FieldCodec::if_set_unbounded(const char* name, std::optional<std::int64_t>& number) {
  if (reads_) number = parse_integer<std::int64_t>(fields_.text(full_name(name)));
  if (!reads_ && number) fields_.set(std::string(full_name(name)), *number);
}

}  // namespace conclave::session
