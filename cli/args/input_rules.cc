#include "conclave/cli/args/input_rules.h"

#include <algorithm>
#include <cctype>
#include <initializer_list>

#include "conclave/base/text/saved_text.h"
#include "conclave/base/text/text.h"
#include "conclave/base/text/utf8.h"
#include "conclave/cli/args/parse.h"
#include "conclave/cli/format/text.h"

namespace conclave::cli {
namespace {

struct Unseen {
  std::string_view bytes;
  std::string_view name;
  bool may_be_inside;  // of a name
};
constexpr std::string_view kMark = "\xef\xbb\xbf";
constexpr Unseen kUnseen[] = {
    {" ", "a blank", true},
    {"\t", "a tab", false},
    {"\r", "a line end", false},
    {"\n", "a line end", false},
    {kMark, "a byte order mark (U+FEFF)", false},
    {"\xc2\xa0", "a no-break space (U+00A0)", true},
    {"\xc2\xad", "a soft hyphen (U+00AD)", false},
    {"\xc2\x85", "a line end (U+0085)", false},
    {"\xe2\x80\x8b", "a space without width (U+200B)", false},
    {"\xe2\x80\x8e", "a direction mark (U+200E)", true},
    {"\xe2\x80\x8f", "a direction mark (U+200F)", true},
    {"\xe2\x80\xa8", "a line end (U+2028)", false},
    {"\xe2\x80\xa9", "a line end (U+2029)", false},
    {"\xe2\x80\xaa", "a direction mark (U+202A)", true},
    {"\xe2\x80\xac", "a direction mark (U+202C)", true},
    {"\xe2\x80\xaf", "a no-break space (U+202F)", true},
    {"\xe2\x81\xa0", "a word joiner (U+2060)", false},
    {"\xe3\x80\x80", "a wide space (U+3000)", true},
};

bool is_among(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::find(words, word) != words.end();
}

// "NAME [VALUE]" has NAME and VALUE.
std::string_view operand_word(const Verb& verb, std::size_t index) {
  std::string_view words = verb.operands;
  for (; index > 0 && !words.empty(); --index) {
    words.remove_prefix(std::min(words.find(' '), words.size() - 1) + 1);
  }
  const std::string_view word = words.substr(0, words.find(' '));
  return word.starts_with('[') ? word.substr(1, word.size() - 2) : word;
}

std::string_view without_padding(std::string_view text) {
  for (std::size_t before = 0; before != text.size();) {
    before = text.size();
    for (const Unseen& unseen : kUnseen) {
      if (text.starts_with(unseen.bytes)) text.remove_prefix(unseen.bytes.size());
      if (text.ends_with(unseen.bytes)) text.remove_suffix(unseen.bytes.size());
    }
  }
  return text;
}

std::string_view without_line_end(std::string_view text) {
  if (text.ends_with('\n')) text.remove_suffix(1);
  if (text.ends_with('\r')) text.remove_suffix(1);
  return text;
}

Error refusal(const std::string& subject, const std::string& what, std::string_view text) {
  std::string message = subject + " must not " + what + ": " + go_quoted(text);
  if (text.ends_with('\r')) message += " (\\r comes from a file with Windows line ends)";
  return {Errc::invalid_argument, std::move(message)};
}

Result<std::string> checked_name(std::string_view text, const std::string& subject) {
  if (printable(std::string(text)) != text) {
    return refusal(subject, "contain control characters", text);
  }
  for (const Unseen& unseen : kUnseen) {
    const char* const where = text.starts_with(unseen.bytes) ? "begin with "
                              : text.ends_with(unseen.bytes) ? "end with "
                                                             : nullptr;
    if (where != nullptr) return refusal(subject, where + std::string(unseen.name), text);
    if (!unseen.may_be_inside && text.find(unseen.bytes) != std::string_view::npos) {
      return refusal(subject, "contain " + std::string(unseen.name), text);
    }
  }
  return std::string(text);
}

Result<std::string> checked_login(std::string_view text, const std::string& subject) {
  const std::size_t colon = text.find(':');
  Result<std::string> name = checked_name(text.substr(0, colon), subject);
  if (!name || colon == std::string_view::npos) return name;
  return std::string(without_line_end(text));
}

// Release 0.1 takes a version, and a name in metadata, with blanks around it.
std::string_view without_blanks(std::string_view text) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  while (text.ends_with(' ')) text.remove_suffix(1);
  return text;
}

// Anything else stays, for the verb to refuse.
std::string in_seconds(std::string_view text) {
  const auto time = parse_duration(text);
  if (parse_number(text) || !time || time->count() % 1000 != 0) return std::string(text);
  return std::to_string(time->count() / 1000);
}

}  // namespace

InputKind kind_of_flag(const Flag& flag) {
  const std::string_view name = flag.name;
  if (flag.kind != FlagKind::text) return InputKind::word;
  if (is_among(name, {"id", "zone", "name", "go-naming", "release", "forget", "register",
                      "datacenter"})) {
    return InputKind::name;
  }
  if (name.ends_with("user")) return InputKind::login;
  if (name.ends_with("prefix")) return InputKind::prefix;
  if (name == "endpoints" || name.ends_with("-urls")) return InputKind::addresses;
  if (name.ends_with("password") || name.ends_with("-file") || name.ends_with("cert") ||
      is_among(name, {"key", "dest-key", "check-key", "copy", "to", "check", "exec", "until"})) {
    return InputKind::line;
  }
  if (is_among(name, {"on-leader", "on-follower", "on-demote", "priority-from", "to-etcd"})) {
    return InputKind::line;
  }
  if (name.ends_with("limit") || is_among(name, {"write-out", "listen", "domain", "skydns", "lease",
                                                 "status", "order", "sort-by", "consistency"})) {
    return InputKind::word;
  }
  return InputKind::verbatim;
}

InputKind kind_of_operand(const Verb& verb, std::size_t index) {
  const std::string_view word = operand_word(verb, index);
  const bool is_member = verb.name.starts_with("member ") || verb.name == "move-leader";
  if (word == "ID" && is_member) return InputKind::word;
  if (is_among(word, {"NAME", "SERVICE", "ID", "ROLE"})) return InputKind::name;
  if (is_among(word, {"ADDRESS", "LEASE", "REVISION", "TYPE"})) return InputKind::word;
  if (is_among(word, {"FILE", "TEMPLATE"})) return InputKind::line;
  if (word == "NAME[:PASSWORD]") return InputKind::login;
  if (word == "PREFIX") return InputKind::prefix;
  return word == "TTL" ? InputKind::seconds : InputKind::verbatim;
}

std::string subject_of_operand(const Verb& verb, std::size_t index) {
  const std::string_view word = operand_word(verb, index);
  std::string subject = "the ";
  for (const unsigned char letter : word.substr(0, word.find('['))) {
    subject += static_cast<char>(std::tolower(letter));
  }
  return subject;
}

std::vector<std::string_view> items_of(std::string_view text, char separator) {
  std::vector<std::string_view> items;
  for (std::size_t from = 0; from <= text.size();) {
    const std::size_t end = std::min(text.find(separator, from), text.size());
    items.push_back(trimmed(text.substr(from, end - from)));
    from = end + 1;
  }
  return items;
}

std::vector<std::string_view> names_in(const Verb& verb, const Flag& flag, std::string_view text) {
  if (kind_of_flag(flag) == InputKind::name) return {text};
  // These only describe an instance, so they make no twin of anything; release 0.1 takes them.
  if (verb.name == "register" && is_among(flag.name, {"version", "meta"})) return {};
  if (flag.name == "version") return {without_blanks(text)};
  std::vector<std::string_view> names;
  if (!is_among(flag.name,
                {"service", "tag", "meta", "groups", "expect-services", "expect-elections"})) {
    return names;
  }
  for (const std::string_view item : items_of(text, flag.name == "tag" ? '\0' : ',')) {
    names.push_back(flag.name == "meta" ? without_blanks(item.substr(0, item.find('='))) : item);
  }
  return names;
}

bool takes_any_name(const Verb& verb) {
  return is_among(verb.name, {"user get", "user delete", "user revoke-role", "role get",
                              "role delete", "role revoke-permission"});
}

bool takes_any_name(const Verb& verb, const Flag& flag) {
  if (verb.name == "semaphore" && is_among(flag.name, {"watch", "freeze", "unfreeze", "resume"})) {
    return true;
  }
  return is_among(flag.name, {"list", "break", "release", "forget", "clear"}) ||
         (flag.name == "status" && flag.kind == FlagKind::boolean);
}

Result<std::string> as_meant(InputKind kind, std::string_view text, const std::string& subject) {
  switch (kind) {
    case InputKind::verbatim:
      break;
    case InputKind::name:
      return checked_name(text, subject);
    case InputKind::login:
      return checked_login(text, subject);
    case InputKind::line:
      return std::string(without_line_end(text.substr(text.starts_with(kMark) ? kMark.size() : 0)));
    case InputKind::word:
      return std::string(without_padding(text));
    case InputKind::addresses: {
      std::string list(without_padding(text));
      std::ranges::replace(list, '\n', ',');
      return list;
    }
    case InputKind::prefix:
      if (text.ends_with('\r')) return refusal(subject, "end with a line end", text);
      if (text.starts_with(kMark)) return refusal(subject, "begin with a byte order mark", text);
      break;
    case InputKind::seconds:
      return in_seconds(without_padding(text));
  }
  return std::string(text);
}

Result<void> check_encoding(const Verb& verb, std::size_t index, std::string_view operand) {
  if (!verb.name.starts_with("user ") && !verb.name.starts_with("role ")) return {};
  const InputKind kind = kind_of_operand(verb, index);
  if (kind != InputKind::name && kind != InputKind::login) return {};
  if (is_utf8(kind == InputKind::login ? operand.substr(0, operand.find(':')) : operand)) return {};
  return Error{Errc::invalid_argument, subject_of_operand(verb, index) + " must be UTF-8"};
}

Result<void> check_new_password(std::string_view password) {
  if (is_utf8(password)) return {};
  return Error{Errc::invalid_argument, "the password is not text in UTF-8"};
}

std::string password_in(std::string_view bytes) {
  const std::string text = saved_text(bytes);
  return text.substr(0, text.find('\n'));
}

}  // namespace conclave::cli
