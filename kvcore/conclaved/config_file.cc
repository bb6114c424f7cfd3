#include "conclave/conclaved/config_file.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string_view>

#include <yaml-cpp/yaml.h>

#include "conclave/base/os/file.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/input.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/saved_text.h"
#include "conclave/base/text/split.h"
#include "conclave/conclaved/flag_list.h"

namespace conclave::server {
namespace {

// With YAML aliases, a short file can expand to an endless or huge document.
constexpr int kDepthMax = 16;
constexpr const char* kTooDeep = "is nested too deeply, over 16 levels";
constexpr int kEntriesMax = 10'000;
// Each unknown key is compared with all flags and is logged, so their number is limited.
constexpr std::size_t kUnknownKeysMax = 200;

Error wrong(const std::string& path, const YAML::Mark& mark, const std::string& what) {
  const std::string place = mark.is_null() ? "" : ":" + std::to_string(mark.line + 1);
  return {Errc::invalid_argument, formatted("{}{}: {}", path, place, what)};
}

// YAML parses an invisible character as a letter, and may report an error only some lines later.
Error with_invisible_character(Error error, std::string_view text) {
  for (int number = 1; !text.empty(); ++number) {
    const std::string_view line = take_until(text, '\n');
    const std::string name = invisible_character_in(line.substr(0, line.find('#')));
    if (name.empty()) continue;
    error.message += formatted("; line {} has {}", number, name);
    break;
  }
  return error;
}

// A section of the file. Each key in a section is a flag's name without the section's prefix.
struct Section {
  std::string_view key;
  std::string_view prefix;
};
constexpr Section kSections[] = {{"client-transport-security", ""},
                                 {"peer-transport-security", "peer-"},
                                 {"socket-options", "socket-"},
                                 {"discovery-config", "discovery-"}};

constexpr std::string_view kKeyCharacters = "abcdefghijklmnopqrstuvwxyz0123456789-_.";
// etcd ignores these keys. They resemble flags, but must not be reported as typos.
constexpr std::string_view kRetired[] = {"log-output", "ca-file", "peer-ca-file"};

std::string flag_of(std::string_view prefix, const std::string& key) {
  if (key == "allowed-cn" || key == "allowed-hostname") {
    return std::string(prefix.empty() ? "client-" : prefix) + "cert-" + key;
  }
  return std::string(prefix) + key;
}

// A whole number of YAML 1.1: 1_000, 0x10, 0o17, 017, 0b11, +5, 8e9, 2.0.
std::optional<std::int64_t> yaml_number(std::string text) {
  std::erase(text, '_');
  std::string_view digits = text;
  const std::int64_t sign = digits.starts_with('-') ? -1 : 1;
  if (digits.starts_with('-') || digits.starts_with('+')) digits.remove_prefix(1);
  if (digits.empty() || digits.starts_with('-')) return std::nullopt;
  const char* const end = digits.data() + digits.size();
  const int marked = digits.starts_with("0x")   ? 16
                     : digits.starts_with("0o") ? 8
                     : digits.starts_with("0b") ? 2
                                                : 0;
  const int base = marked != 0 ? marked : digits.starts_with('0') ? 8 : 10;
  const auto whole = parse_integer<std::int64_t>(digits.substr(marked != 0 ? 2 : 0), base);
  if (whole) return sign * *whole;
  double real = 0;
  const auto [last, error] = std::from_chars(digits.data(), digits.data() + digits.size(), real);
  if (error != std::errc() || last != end || !(real < 9e18) || real != std::floor(real)) {
    return std::nullopt;
  }
  return sign * static_cast<std::int64_t>(real);
}

// Translates numbers that have a special meaning in etcd. An empty result means the default.
std::string number_as_flag(std::string_view name, std::int64_t number) {
  // A negative quota means no limit in etcd, so use the largest quota.
  if (name == "quota-backend-bytes" && number < 0) return std::to_string(std::int64_t{1} << 46);
  if (name == "bcrypt-cost" && (number < 4 || number > 31)) return "";
  const bool has_default = name == "max-concurrent-streams" || name == "auth-token-ttl" ||
                           name == "self-signed-cert-validity";
  return has_default && number == 0 ? "" : std::to_string(number);
}

// Converts a YAML value to the command-line syntax of the flag `name`. A value that cannot be
// converted is returned unchanged, and FlagReader refuses it later.
std::string as_flag(std::string_view name, const std::string& text) {
  const Flag* const flag = find_flag(name);
  const std::string small = lower_cased(text);
  if (is_boolean_flag(name)) {
    if (small == "yes" || small == "y" || small == "on") return "true";
    if (small == "no" || small == "n" || small == "off") return "false";
    return text;
  }
  if (name == "log-level") return small == "warning" ? "warn" : small;
  const auto number = flag != nullptr && flag->is_parsed() ? yaml_number(small) : std::nullopt;
  if (!number) return text;
  return flag->is_duration() ? std::to_string(std::max<std::int64_t>(*number, 0)) + "ns"
                             : number_as_flag(name, *number);
}

class Reader {
 public:
  explicit Reader(const std::string& path) : path_(path) {}

  // `section` is nullptr at the top of the file.
  Result<void> read(const YAML::Node& node, const Section* section = nullptr, int depth = 0) {
    if (node.IsNull()) return {};
    if (!node.IsMap()) return wrong(path_, node.Mark(), "is no list of KEY: VALUE");
    if (depth > kDepthMax) return wrong(path_, node.Mark(), kTooDeep);
    for (const auto& entry : node) {
      const std::size_t bytes = entry.first.Scalar().size() + entry.second.Scalar().size();
      if (Result<void> fits = count(node, bytes); !fits) return fits;
      const std::string key = lower_cased(entry.first.as<std::string>());
      if (Result<void> taken = read(key, entry.second, section, depth + 1); !taken) return taken;
    }
    return {};
  }
  FileSettings take_file() { return std::move(file_); }

 private:
  // Counts an entry of `parent` against the limits, again for each alias that leads to the entry.
  Result<void> count(const YAML::Node& parent, std::size_t bytes) {
    if (++entries_ > kEntriesMax) return wrong(path_, parent.Mark(), "has over 10000 entries");
    bytes_ += bytes;
    if (bytes_ <= kParsedBytesMax) return {};
    return wrong(path_, parent.Mark(), "its aliases make it " + over_limit_text(kParsedBytesMax));
  }

  Result<void> read(const std::string& key, const YAML::Node& value, const Section* section,
                    int depth) {
    if (key == "<<") return merge(value, section, depth);
    if (section == nullptr) {
      const auto named = std::ranges::find(kSections, key, &Section::key);
      if (named == std::end(kSections)) return take(key, value);
      return read(value, named, depth);
    }
    // The discovery settings have nested maps: `client`, which contains `secure` and `auth`.
    if (section->prefix == "discovery-" && value.IsMap()) return read(value, section, depth);
    return take(flag_of(section->prefix, key), value);
  }

  // In a YAML merge the first map wins, but among flags the last wins. So read in reverse order.
  Result<void> merge(const YAML::Node& maps, const Section* section, int depth) {
    if (!maps.IsSequence()) return read(maps, section, depth);
    for (std::size_t i = maps.size(); i > 0; --i) {
      if (Result<void> fits = count(maps, 0); !fits) return fits;
      if (Result<void> taken = read(maps[i - 1], section, depth); !taken) return taken;
    }
    return {};
  }

  Result<void> take(const std::string& name, const YAML::Node& value) {
    // With a no-break space after the colon, a whole line can become a key without a value.
    if (value.IsNull() && !invisible_character_in(name).empty())
      file_.unknown_keys.push_back(name.substr(0, name.find(':')) + " with " +
                                   invisible_character_in(name));
    const bool is_known = is_known_flag(name);
    if (!is_known && ++unknown_keys_ > kUnknownKeysMax)
      return wrong(path_, value.Mark(), "has over 200 keys that are no flags");
    if (value.IsNull()) return {};
    const bool is_etcds = std::ranges::count(kRetired, name) > 0 || name.starts_with("discovery-");
    // Text pasted from a web page may have odd characters, which can disguise a real flag.
    const bool is_plain = name.find_first_not_of(kKeyCharacters) == std::string::npos;
    if (!is_known && is_plain && (is_etcds || !nearest_flag(name))) {
      file_.unknown_keys.push_back(name);
      return {};
    }
    std::string text;
    if (value.IsScalar()) {
      text = as_flag(current_name(name), value.Scalar());
      if (text.empty() && !value.Scalar().empty()) return {};
    } else if (value.IsSequence()) {
      for (const YAML::Node& each : value) {
        if (!each.IsScalar()) return wrong(path_, each.Mark(), name + " is no list of texts");
        if (Result<void> fits = count(value, each.Scalar().size()); !fits) return fits;
        text += (text.empty() ? "" : ",") + each.Scalar();
      }
    } else if (is_known) {
      return wrong(path_, value.Mark(), name + " takes one value or a list");
    }
    file_.flags.emplace_back(name, std::move(text));
    return {};
  }

  const std::string& path_;
  int entries_ = 0;
  std::size_t unknown_keys_ = 0;
  std::size_t bytes_ = 0;
  FileSettings file_;
};

}  // namespace

Result<FileSettings> read_config_file(const std::string& path) {
  const Result<std::string> bytes = read_file(path, kParsedBytesMax);
  if (!bytes) return Error{Errc::io, "--config-file: " + bytes.error().message};
  const std::string text = saved_text(*bytes);
  if (const Result<void> known = check_encoding(text); !known)
    return wrong(path, YAML::Mark::null_mark(), known.error().message);
  Reader reader(path);
  try {
    // yaml-cpp does not treat CR as a line end, so a leading comment could hide all other lines.
    if (Result<void> read = reader.read(YAML::Load(text)); !read)
      return with_invisible_character(read.error(), text);
  } catch (const YAML::Exception& refused) {
    // yaml-cpp reports its own depth limit as BAD_FILE, and does not export the exception's type.
    const bool is_too_deep = refused.msg == YAML::ErrorMsg::BAD_FILE;
    return with_invisible_character(wrong(path, refused.mark, is_too_deep ? kTooDeep : refused.msg),
                                    text);
  }
  FileSettings file = reader.take_file();
  // A file with only unknown keys is meant for another program. With all defaults, the server would
  // found a new cluster.
  if (file.flags.empty() && !file.unknown_keys.empty()) {
    return wrong(
        path, YAML::Mark::null_mark(),
        file.unknown_keys.front() + " is no flag of conclaved or etcd, nor is any other key");
  }
  return file;
}

}  // namespace conclave::server
