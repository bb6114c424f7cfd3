#include "conclave/client/settings/assignments.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <utility>

#include "conclave/base/text/format.h"
#include "conclave/base/text/input_limits.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/text.h"

namespace conclave::client {
namespace {

class AssignmentReader {
 public:
  using Lookup = std::function<std::optional<std::string>(const std::string& name)>;

  AssignmentReader(std::string_view text, const Lookup& environment)
      : text_(text), rest_(text), environment_(environment) {}

  Result<std::vector<Assignment>> read() && {
    if (const Result<void> fits = check_line_limits(text_); !fits) return fits.error();
    while (!rest_.empty()) {
      while (read_assignment()) {
      }
      if (expanded_bytes_ > kParsedBytesMax) {
        return Error{Errc::invalid_argument,
                     formatted("in line {}, its variables become {}", line_number(),
                               over_limit_text(kParsedBytesMax))};
      }
      const int line = line_number();
      if (!has_no_effect(take_until(rest_, '\n'))) found_.push_back({"", "", line, true});
    }
    return std::move(found_);
  }

 private:
  static constexpr std::size_t kNowhere = std::string_view::npos;
  static constexpr std::string_view kBlanks = " \t\r";

  static std::string_view after_blanks(std::string_view text) {
    return text.substr(std::min(text.find_first_not_of(kBlanks), text.size()));
  }
  static std::string_view name_at(std::string_view text) {
    return text.substr(0, text.find_first_not_of(
                              "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"));
  }
  static bool is_line_end(std::string_view text) { return text.empty() || text.front() == '\n'; }
  static bool starts_with_quote(std::string_view text) {
    return text.starts_with('"') || text.starts_with('\'');
  }
  // Unlike in a shell, a blank alone does not end a value, so lists and paths need no quotes.
  static bool ends_value(std::string_view text) {
    const std::string_view next = after_blanks(text);
    if (is_line_end(next)) return true;
    if (next.front() == ';') {
      return next.size() == 1 || std::string_view(" \t\r\n").find(next[1]) != kNowhere;
    }
    const bool is_assignment =
        next.starts_with("CONCLAVE_") && next.substr(name_at(next).size()).starts_with('=');
    return next.size() < text.size() && (next.front() == '#' || is_assignment);
  }

  // Whether `text` can be ignored: a comment, the names after `export` of variables that were set
  // above, or a `set` option for a shell that loads the file.
  bool has_no_effect(std::string_view text) const {
    text = trimmed(text.substr(0, text.find('#')));
    if (text == "set -o allexport" || text == "set +o allexport") return true;
    if (text.starts_with("set -") || text.starts_with("set +")) {
      return is_alphanumeric_or(text.substr(5), "");
    }
    std::string words(text);
    std::ranges::replace(words, '\t', ' ');
    return std::ranges::all_of(split_at(words, ' '), [this](std::string_view word) {
      return word.empty() || word == "\\" || latest_.contains(std::string(word));
    });
  }

  // Returns false if the rest of the line sets nothing.
  bool read_assignment() {
    rest_ = after_blanks(rest_);
    if (rest_.starts_with(';') && !found_.empty() && line_number() == found_.back().line_number) {
      rest_ = after_blanks(rest_.substr(1));
    }
    for (const std::string_view word : {"export", "declare", "typeset", "readonly", "-x"}) {
      if (!rest_.starts_with(word)) continue;
      const std::string_view next = after_blanks(rest_.substr(word.size()));
      if (next.size() + word.size() < rest_.size()) rest_ = next;
    }
    Assignment& assignment = current_;
    assignment = {std::string(name_at(rest_)), "", line_number()};
    const std::string_view sign = after_blanks(rest_.substr(assignment.name.size()));
    if (assignment.name.empty() || !sign.starts_with('=')) return false;
    rest_ = sign.substr(1);
    const std::string_view written = line_up_to_next_setting();
    const bool is_password =
        assignment.name.ends_with("_PASSWORD") ||
        (assignment.name.ends_with("_USER") && written.find(':') < written.find_first_of("#{"));
    assignment.value = is_password ? read_password() : read_value();
    // A missing blank or a stray quote can make the next setting a part of this value.
    if (assignment.value.find("CONCLAVE_NAMESPACE=") != kNowhere) assignment.has_bad_syntax = true;
    latest_[assignment.name] = found_.size();
    found_.push_back(assignment);
    return true;
  }

  std::string_view line_up_to_next_setting() const {
    const std::string_view line = rest_.substr(0, rest_.find('\n'));
    return line.substr(0, line.find(" CONCLAVE_"));
  }

  int line_number() {
    const std::size_t position = text_.size() - rest_.size();
    const std::size_t counted = std::exchange(counted_bytes_, position);
    lines_ += static_cast<int>(std::ranges::count(text_.substr(counted, position - counted), '\n'));
    return lines_;
  }

  // A password may contain any character, so only the quotes around it have a meaning.
  std::string read_password() {
    rest_ = after_blanks(rest_);
    const std::string_view line = rest_.substr(0, rest_.find('\n'));
    for (std::size_t end = 1; starts_with_quote(line) && end < line.size(); ++end) {
      if (line[end] != line.front() || !ends_value(line.substr(end + 1))) continue;
      rest_.remove_prefix(end + 1);
      std::string password(line.substr(1, end - 1));
      constexpr std::string_view kInnerQuote = R"('\'')";
      for (std::size_t at = password.find(kInnerQuote); line.front() == '\'' && at != kNowhere;
           at = password.find(kInnerQuote, at + 1)) {
        password.replace(at, kInnerQuote.size(), "'");
      }
      return password;
    }
    const std::string_view written = line_up_to_next_setting();
    rest_.remove_prefix(written.size());
    return std::string(trimmed(written));
  }

  std::string read_value() {
    std::string value;
    if (ends_value(rest_)) return value;
    rest_ = after_blanks(rest_);
    if (const auto home = rest_.starts_with("~/") ? value_of("HOME") : std::nullopt) {
      value = *home;
      rest_.remove_prefix(1);
    }
    while (!ends_value(rest_)) {
      // Take all blanks at once, or ends_value() would rescan the remaining blanks each time.
      value += rest_.substr(0, rest_.size() - after_blanks(rest_).size());
      rest_ = after_blanks(rest_);
      const std::size_t end = closing_quote();
      if (end == kNowhere) {
        if (starts_with_quote(rest_)) current_.has_bad_syntax = true;
        take_letter(rest_, " \n\"'\\$#;", value);
        continue;
      }
      std::string_view quoted = rest_.substr(1, end - 1);
      if (rest_.front() == '\'') value += std::exchange(quoted, {});
      while (!quoted.empty()) take_letter(quoted, "\n\"\\$`", value);
      rest_.remove_prefix(end + 1);
    }
    return value;
  }

  // Returns the position of the closing quote, or kNowhere. A quoted text of several lines counts
  // only if it ends the value, so that a forgotten quote does not swallow the settings below.
  std::size_t closing_quote() const {
    if (!starts_with_quote(rest_)) return kNowhere;
    for (std::size_t at = 1; at < rest_.size(); ++at) {
      if (rest_[at] == '\\' && rest_.front() == '"') {
        ++at;
      } else if (rest_[at] == rest_.front()) {
        return at < rest_.find('\n') || ends_value(rest_.substr(at + 1)) ? at : kNowhere;
      }
    }
    return kNowhere;
  }

  // Moves one character, escape or variable from `text` to `value`.
  void take_letter(std::string_view& text, std::string_view escapable, std::string& value) {
    if (text.size() > 1 && text.front() == '\\' && escapable.find(text[1]) != kNowhere) {
      if (text[1] != '\n') value += text[1];
      return text.remove_prefix(2);
    }
    if (text.front() == '$') {
      const bool has_braces = text.starts_with("${");
      const std::string name(name_at(text.substr(has_braces ? 2 : 1)));
      const std::string with_default = "${" + name + ":-";
      if (const std::size_t end = text.substr(0, text.find('\n')).find('}');
          text.starts_with(with_default) && end != kNowhere) {
        const std::string known = value_of(name).value_or("");
        const std::string_view otherwise = text.substr(0, end).substr(with_default.size());
        if (known.empty() && otherwise.find_first_of("$`") != kNowhere)
          current_.has_bad_syntax = true;
        value += known.empty() ? otherwise : std::string_view(known);
        return text.remove_prefix(end + 1);
      }
      const std::string written = has_braces ? "${" + name + "}" : "$" + name;
      if (const auto known = text.starts_with(written) ? value_of(name) : std::nullopt) {
        value += *known;
        return text.remove_prefix(written.size());
      }
      if (!name.empty() || has_braces) current_.has_unset_variable = true;
    }
    if (text.starts_with("$(") || text.starts_with('`')) current_.has_bad_syntax = true;
    value += text.front();
    text.remove_prefix(1);
  }

  std::optional<std::string> value_of(const std::string& name) {
    if (name.empty() || expanded_bytes_ > kParsedBytesMax) return std::nullopt;
    std::optional<std::string> value = environment_ ? environment_(name) : std::nullopt;
    if (const auto place = latest_.find(name); place != latest_.end()) {
      Assignment& earlier = found_[place->second];
      earlier.is_used_below = true;
      if (earlier.has_unset_variable) current_.has_unset_variable = true;
      value = earlier.value;
    }
    if (value) expanded_bytes_ += value->size();
    return value;
  }

  std::string_view text_;
  std::string_view rest_;
  const Lookup& environment_;
  std::vector<Assignment> found_;
  Assignment current_;
  std::map<std::string, std::size_t> latest_;  // by name, the place in found_
  std::size_t expanded_bytes_ = 0;             // limited, since each line A=$A$A doubles a value
  std::size_t counted_bytes_ = 0;              // the bytes that line_number() has scanned
  int lines_ = 1;
};

}  // namespace

Result<std::vector<Assignment>> assignments_in(
    std::string_view text,
    const std::function<std::optional<std::string>(const std::string& name)>& environment) {
  return AssignmentReader(text, environment).read();
}

}  // namespace conclave::client
