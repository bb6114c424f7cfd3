#include "conclave/cli/args/input_rules.h"

#include <algorithm>

#include "conclave/base/os/path_as_meant.h"
#include "conclave/base/text/input.h"
#include "conclave/base/text/saved_text.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/text.h"
#include "conclave/base/text/utf8.h"
#include "conclave/cli/args/parse.h"
#include "conclave/cli/format/text.h"

namespace conclave::cli {
namespace {

constexpr std::string_view kControl = "contain control characters";

// Returns a phrase that completes "must not", such as "end with a blank", or "" for a valid name.
std::string flaw_of_name(std::string_view text) {
  if (std::ranges::any_of(text, is_ascii_control)) return std::string(kControl);
  for (const InvisibleCharacter& each : kInvisibleCharacters) {
    if (text.starts_with(each.bytes)) return "begin with " + std::string(each.name);
    if (text.ends_with(each.bytes)) return "end with " + std::string(each.name);
    if (!each.may_be_inside && text.contains(each.bytes)) {
      return "contain " + std::string(each.name);
    }
  }
  return {};
}

std::string flaw_of_prefix(std::string_view text) {
  if (text.ends_with('\r')) return "end with a line end";
  return text.starts_with(kByteOrderMark) ? "begin with a byte order mark" : "";
}

// Converts a duration such as "2m" to whole seconds. Other text is left for the verb to reject.
std::string in_seconds(std::string_view text) {
  const auto time = parse_duration(text);
  if (parse_number(text) || !time || time->count() % 1000 != 0) return std::string(text);
  return std::to_string(time->count() / 1000);
}

// Replaces the commas between the pairs of "a=1,b=2" with NUL. A comma stays in the value if it is
// written as "\,", or if no "=" follows before the next comma. Trailing commas are dropped.
std::string as_named_values(std::string_view text) {
  std::string pairs;
  std::string gap;  // the commas and blanks since the last chunk
  for (const std::string_view chunk : split_at(text, ',')) {
    if (gap == "," && pairs.ends_with('\\')) {
      pairs.back() = ',';
    } else if (trimmed(chunk).empty()) {
      gap.append(chunk).append(",");
      continue;
    } else if (!pairs.empty()) {
      pairs += !chunk.contains('=') ? gap : std::string(1, '\0');
    }
    pairs += chunk;
    gap = ",";
  }
  return pairs;
}

}  // namespace

std::vector<std::string_view> items_of(std::string_view text, char separator) {
  std::vector<std::string_view> items = split_at(text, separator);
  for (std::string_view& item : items) item = trimmed(item);
  return items;
}

std::string cleaned_input(ValueKind kind, std::string_view text) {
  switch (kind) {
    case ValueKind::named_value:
      return as_named_values(text);
    case ValueKind::login:
      return std::string(!text.contains(':') ? text : without_line_end(text));
    case ValueKind::line:
    case ValueKind::password:
      return std::string(as_line(text));
    case ValueKind::path:
      return path_as_meant(text);
    case ValueKind::word:
    case ValueKind::boolean:
    case ValueKind::number:
    case ValueKind::duration:
      return std::string(without_padding(text));
    case ValueKind::addresses:
      return as_list(text);
    case ValueKind::seconds:
      return in_seconds(without_padding(text));
    default:
      return std::string(text);
  }
}

Result<std::string> warning_about(ValueKind kind, std::string_view text,
                                  const std::string& subject) {
  std::string flaw;
  switch (kind) {
    case ValueKind::login:
      return warning_about(ValueKind::account, text.substr(0, text.find(':')), subject);
    case ValueKind::named_value:
      return warning_about(ValueKind::name, trimmed(text.substr(0, text.find('='))), subject);
    case ValueKind::account:
      // The API carries names as UTF-8, so the store could not parse a request with other bytes.
      if (!is_utf8(text)) return Error{Errc::invalid_argument, subject + " must be UTF-8"};
      [[fallthrough]];
    case ValueKind::name:
    case ValueKind::key_part:
    case ValueKind::exclusive_name:
      flaw = flaw_of_name(text);
      break;
    case ValueKind::prefix:
      flaw = flaw_of_prefix(text);
      break;
    default:
      break;
  }
  if (flaw.empty()) return flaw;
  flaw += ": " + go_quoted(text);
  if (text.ends_with('\r')) flaw += " (\\r comes from a file with Windows line ends)";
  if (kind == ValueKind::exclusive_name ||
      (kind == ValueKind::key_part && flaw.starts_with(kControl))) {
    return Error{Errc::invalid_argument, subject + " must not " + flaw};
  }
  return subject + " should not " + flaw + "; it is used as given";
}

Result<void> check_new_password(std::string_view password) {
  if (is_utf8(password) && check_encoding(password)) return {};
  return Error{Errc::invalid_argument, "the password is not text in UTF-8"};
}

std::string password_in(std::string_view bytes) {
  const std::string text = saved_text(bytes);
  return text.substr(0, text.find('\n'));
}

}  // namespace conclave::cli
