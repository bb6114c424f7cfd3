#include "conclave/conclaved/given_flags.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "conclave/base/os/path_as_meant.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/input.h"
#include "conclave/base/text/input_limits.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/spelling.h"
#include "conclave/base/text/split.h"
#include "conclave/conclaved/config_file.h"
#include "conclave/conclaved/data_paths.h"
#include "conclave/conclaved/flag_list.h"
#include "conclave/conclaved/flag_values.h"

namespace conclave::server {
namespace {

constexpr std::string_view kOwnPrefix = "CONCLAVE_";
constexpr std::string_view kEtcdPrefix = "ETCD_";
constexpr std::string_view kDefaultPrefix = "CONCLAVE_DEFAULT_";

std::string unknown(const std::string& origin, std::string_view name, std::string_view prefix) {
  const auto nearest = nearest_flag(name);
  return naming_invisible_character(abridged_message(origin) + " is no flag of conclaved or etcd") +
         (nearest ? formatted("; did you mean {}{}?", prefix, *nearest) : "");
}

// Turns ETCD_DATA_DIR into data-dir.
std::string flag_of_variable(std::string_view variable) {
  std::string name = lower_cased(variable);
  std::ranges::replace(name, '_', '-');
  return name;
}

bool is_one_of(std::string_view text, std::string_view choices) {
  return std::ranges::count(split_at(choices, '|'), text) > 0;
}

// The rule follows from the kind of value that the flag's row names.
std::string value_as_meant(const Flag& flag, std::string_view text) {
  if (is_one_of(flag.argument, "FILE")) return path_as_meant(text);
  if (is_one_of(flag.argument, "DIR|NAME|TOKEN")) {
    return std::string(as_line(text));
  }
  const bool is_list = is_one_of(flag.argument, "URLS|ENDPOINTS|ORIGINS|HOSTS|NAMES") ||
                       std::string_view(flag.argument).ends_with(",...");
  if (!is_list) return std::string(without_padding(text));
  // A list may have one item in each line, with or without a comma.
  std::string list;
  for (const std::string& item : split_list(as_list(text))) {
    const std::string_view bare = without_padding(item);
    if (!bare.empty()) list.append(list.empty() ? "" : ",").append(bare);
  }
  return list.empty() ? as_list(text) : list;
}

// The notices about those settings of one flag that differ from the last one, which counts.
std::vector<std::string> conflicts_among(const Flag& flag, const std::vector<GivenFlag>& settings) {
  std::vector<std::string> notices;
  for (const GivenFlag& setting : settings) {
    const GivenFlag& last = settings.back();
    const bool is_same = flag.is_boolean() ? parse_bool(setting.text) == parse_bool(last.text)
                                           : setting.text == last.text;
    if (is_same) continue;
    std::string notice =
        setting.origin == last.origin
            ? last.origin + " is given with different values; the last one counts"
            : formatted("{} overrides {}, which has another value", last.origin, setting.origin);
    if (std::ranges::count(notices, notice) == 0) notices.push_back(std::move(notice));
  }
  return notices;
}

class Gatherer {
 public:
  // Stores the value of a known flag, which may have any name that etcd has used for it. Replaces
  // an earlier value.
  Result<void> take(std::string_view given_name, const std::string& raw_text, std::string origin) {
    const std::string_view name = current_name(given_name);
    if (const Flag* flag = find_flag(name)) {
      std::string text = value_as_meant(*flag, raw_text);
      if (!origin.starts_with(kDefaultPrefix))
        settings_[flag->name].push_back({text, origin, raw_text});
      flags_.values.erase(flag->name);
      const bool says_nothing = text.empty() && !flag->is_parsed();
      if (!says_nothing) {
        flags_.values.emplace(flag->name, GivenFlag{std::move(text), std::move(origin), raw_text});
      }
      return {};
    }
    const IdleFlag* idle = find_idle_flag(name);
    CONCLAVE_CHECK(idle != nullptr, "the flag is known");
    const std::string text(without_padding(raw_text));
    if (idle->is_refused && !text.empty()) {
      return invalid_flag(formatted("{}={}: {}", origin, text, idle->why));
    }
    // A switch that is off has no effect, so nothing was ignored.
    if (!text.empty() && !(idle->is_boolean && parse_bool(text) == false)) {
      idle_[idle->name] = origin + " changes nothing here: " + idle->why;
    }
    return {};
  }
  void note(std::string text) { flags_.notices.push_back(std::move(text)); }

  // Discards what has been taken for the flag, so that no notice reports a conflict with it.
  void forget(const Flag& flag) {
    flags_.values.erase(flag.name);
    settings_.erase(flag.name);
  }

  GivenFlags finish() {
    for (const auto& [name, settings] : settings_) {
      for (std::string& text : conflicts_among(*find_flag(name), settings)) note(std::move(text));
    }
    for (auto& [name, text] : idle_) flags_.notices.push_back(std::move(text));
    return std::move(flags_);
  }
  GivenFlags& flags() { return flags_; }

 private:
  GivenFlags flags_;
  // What the operator has set for each flag, in rising precedence.
  std::map<std::string, std::vector<GivenFlag>> settings_;
  std::map<std::string, std::string> idle_;  // one line for each flag, however often it is given
};

struct Argument {
  std::string name;
  std::string text;
  std::string origin;
};

Result<std::vector<Argument>> split(const std::vector<std::string>& arguments) {
  std::vector<Argument> all;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string_view argument = arguments[i];
    // A script with Windows line ends passes a CR with the last word of a line, or after it.
    if (argument == "\r") continue;
    const std::size_t begin = argument.starts_with("--") ? 2 : 1;
    if (!argument.starts_with('-') || argument.size() == begin) {
      return invalid_flag("unexpected argument '" + arguments[i] + "'");
    }
    const std::size_t equals = argument.find('=', begin);
    Argument flag{std::string(without_padding(argument.substr(begin, equals - begin))), "", ""};
    flag.origin = "--" + flag.name;
    const bool asks = flag.name == "help" || flag.name == "h" || flag.name == "version";
    if (!asks && !is_known_flag(flag.name))
      return invalid_flag(unknown(flag.origin, flag.name, "--"));
    if (equals != std::string_view::npos) {
      flag.text = argument.substr(equals + 1);
    } else if (asks || is_boolean_flag(flag.name)) {
      flag.text = "true";
    } else if (i + 1 < arguments.size()) {
      flag.text = arguments[++i];
    } else {
      const Flag* const known = find_flag(current_name(flag.name));
      return invalid_flag(flag.origin + " needs a value" +
                          (known != nullptr ? std::string(": ") + known->help : ""));
    }
    all.push_back(std::move(flag));
  }
  return all;
}

// Images of etcd have variables of their own, such as ETCD_CONF_FILE, so those get more leeway.
bool is_misspelt(std::string_view prefix, const std::string& name) {
  const auto nearest = nearest_flag(name);
  if (!nearest || find_flag(*nearest) == nullptr) return false;
  return prefix != kEtcdPrefix || is_guard_flag(*nearest) ||
         (edit_distance(name, *nearest) == 1 && name != "log-output");
}

// Variables that resemble no flag are accepted: they may belong to another program.
Result<void> take_variables(std::string_view prefix, const Environment& environment,
                            Gatherer& gatherer) {
  for (const auto& [variable, text] : environment) {
    if (!variable.starts_with(prefix) || without_line_end(text).empty()) continue;
    if (prefix == kOwnPrefix && variable.starts_with(kDefaultPrefix)) continue;
    const std::string suffix = variable.substr(prefix.size());
    if (prefix == kDefaultPrefix && environment.contains(std::string(kOwnPrefix) + suffix))
      continue;
    const std::string name = flag_of_variable(suffix);
    if (is_known_flag(name)) {
      if (Result<void> taken = gatherer.take(name, text, variable); !taken) return taken;
    } else if (is_misspelt(prefix, name)) {
      return invalid_flag(unknown(variable, name, "--"));
    } else if (prefix == kEtcdPrefix) {
      gatherer.note("ignored: " + unknown(variable, name, "--"));
    }
  }
  return {};
}

// The images of releases up to 0.5 kept the data in their own directory, whatever ETCD_DATA_DIR
// said. To follow that variable would replace such a store by another one, which would hand out
// locks and fences again.
Result<void> keep_default_data(const Environment& environment, Gatherer& gatherer) {
  const auto fallback = environment.find("CONCLAVE_DEFAULT_DATA_DIR");
  const auto given = gatherer.flags().values.find(kDataDir.name);
  if (fallback == environment.end() || environment.contains("CONCLAVE_DATA_DIR") ||
      given == gatherer.flags().values.end() || given->second.origin != "ETCD_DATA_DIR" ||
      !has_data_apart_from(fallback->second, given->second.text)) {
    return {};
  }
  gatherer.note(fallback->first + " overrides ETCD_DATA_DIR, because there are data in " +
                fallback->second + "; to use " + given->second.text +
                ", stop the server and move the data there");
  gatherer.forget(kDataDir);
  return gatherer.take(kDataDir.name, fallback->second, fallback->first);
}

// The settings that name a configuration file, in rising precedence.
std::vector<GivenFlag> config_files_of(const std::vector<Argument>& arguments,
                                       const Environment& environment) {
  std::vector<GivenFlag> files;
  const auto add = [&files](const std::string& text, const std::string& origin) {
    if (!without_line_end(text).empty()) files.push_back({path_as_meant(text), origin, text});
  };
  for (const std::string_view prefix : {kEtcdPrefix, kOwnPrefix}) {
    const auto found = environment.find(std::string(prefix) + "CONFIG_FILE");
    if (found != environment.end()) add(found->second, found->first);
  }
  for (const Argument& argument : arguments) {
    if (argument.name == kConfigFile.name) add(argument.text, argument.origin);
  }
  return files;
}

// With a configuration file, flags and variables are ignored. Names them in the log, since an
// operator may expect them to count. Refuses a guard that the file, which has been taken, lacks.
Result<void> note_ignored(const std::string& path, std::vector<Argument> settings,
                          const Environment& environment, Gatherer& gatherer) {
  for (const auto& [variable, text] : environment) {
    for (const std::string_view prefix : {kEtcdPrefix, kOwnPrefix}) {
      if (!variable.starts_with(prefix) || text.empty()) continue;
      settings.push_back({flag_of_variable(variable.substr(prefix.size())), text, variable});
    }
  }
  const std::string rule = "only what is set in " + path + " counts, as with etcd";
  const auto is_on = [](const std::string& text) {
    return !text.empty() && parse_bool(text) != false;
  };
  std::set<std::string> ignored;
  for (const auto& [name, text, origin] : settings) {
    const auto in_file = gatherer.flags().values.find(name);
    if (is_guard_flag(name) && is_on(text) &&
        (in_file == gatherer.flags().values.end() || !is_on(in_file->second.text))) {
      return invalid_flag(formatted("{} would keep nobody out: {}; set it there", origin, rule));
    }
    if (name != kConfigFile.name && is_known_flag(name)) ignored.insert(origin);
  }
  if (!ignored.empty()) gatherer.note(rule + "; ignored: " + joined(ignored, ", "));
  return {};
}

Result<void> take_file(const std::string& path, Gatherer& gatherer) {
  auto file = read_config_file(path);
  if (!file) return file.error();
  for (const std::string& key : file->unknown_keys) {
    gatherer.note("ignored: " + unknown(path + ": " + key, "", ""));
  }
  for (const auto& [name, text] : file->flags) {
    const std::string origin = path + ": " + name;
    if (!is_known_flag(name)) return invalid_flag(unknown(origin, name, ""));
    if (Result<void> taken = gatherer.take(name, text, origin); !taken) return taken;
  }
  return {};
}

}  // namespace

Result<GivenFlags> gather_flags(const std::vector<std::string>& arguments,
                                const Environment& environment) {
  Gatherer gatherer;
  Result<std::vector<Argument>> split_arguments = split(arguments);
  if (!split_arguments) return split_arguments.error();
  std::erase_if(*split_arguments, [&gatherer](const Argument& argument) {
    const bool is_help = argument.name == "help" || argument.name == "h";
    gatherer.flags().asks_for_help |= is_help;
    gatherer.flags().asks_for_all_flags |= argument.name == "help";
    gatherer.flags().asks_for_version |= argument.name == "version";
    return is_help || argument.name == "version";
  });
  if (gatherer.flags().asks_for_help || gatherer.flags().asks_for_version) {
    return gatherer.finish();
  }
  if (const auto files = config_files_of(*split_arguments, environment);
      !files.empty() && !files.back().text.empty()) {
    const std::string& path = files.back().text;
    for (std::string& text : conflicts_among(kConfigFile, files)) gatherer.note(std::move(text));
    Result<void> taken = take_file(path, gatherer);
    if (taken) taken = note_ignored(path, *split_arguments, environment, gatherer);
    if (!taken) return taken.error();
    return gatherer.finish();
  }
  for (const std::string_view prefix : {kDefaultPrefix, kEtcdPrefix, kOwnPrefix}) {
    if (Result<void> taken = take_variables(prefix, environment, gatherer); !taken) {
      return taken.error();
    }
  }
  for (Argument& argument : *split_arguments) {
    const Result<void> taken = gatherer.take(argument.name, argument.text, argument.origin);
    if (!taken) return taken.error();
  }
  if (Result<void> kept = keep_default_data(environment, gatherer); !kept) return kept.error();
  return gatherer.finish();
}

}  // namespace conclave::server
