#include "conclave/client/settings/variables.h"

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <system_error>
#include <vector>

#include <fcntl.h>
#include <unistd.h>

#include "conclave/base/os/file.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/input.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/saved_text.h"
#include "conclave/base/text/spelling.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/text.h"
#include "conclave/client/settings/assignments.h"

namespace conclave::client {
namespace {

// The variables of the command's common flags.
const std::vector<std::string_view>& setting_names() {
  static const auto names = split_at(
      "CONCLAVE_ENDPOINTS CONCLAVE_NAMESPACE CONCLAVE_BARE_NAMESPACE CONCLAVE_AUTO_SYNC_INTERVAL "
      "CONCLAVE_COMMAND_TIMEOUT CONCLAVE_DIAL_TIMEOUT CONCLAVE_WRITE_OUT CONCLAVE_HEX "
      "CONCLAVE_CACERT CONCLAVE_CERT CONCLAVE_KEY CONCLAVE_USER CONCLAVE_PASSWORD "
      "CONCLAVE_PASSWORD_FILE",
      ' ');
  return names;
}

// Says why a line is not understood, if so. Never quotes the value, which may be a password.
std::string flaw_of_line(const Assignment& one, std::string_view text) {
  if (one.name.empty()) {
    const std::string invisible = invisible_character_in(
        split_at(text, '\n').at(static_cast<std::size_t>(one.line_number) - 1));
    return invisible.empty() ? "is not of the form NAME=VALUE" : "has " + invisible;
  }
  if (one.has_bad_syntax)
    return "has a command, an open quote, a nested expansion or another setting in its value";
  if (one.name == "CONCLAVE_NAMESPACE" && (one.value.starts_with('=') || one.value.ends_with(',')))
    return "has a stray = or comma in its value";
  if (one.is_used_below || std::ranges::count(setting_names(), one.name) > 0) return {};
  const std::string name = lower_cased(one.name) == "namespace" ? "CONCLAVE_NAMESPACE" : one.name;
  const auto meant = nearest_word(name.substr(0, 100), setting_names());
  // Any other name may be meant for a script or a unit that loads the same file.
  if (!lower_cased(name).starts_with("conclave") && (!meant || edit_distance(name, *meant) > 2))
    return {};
  return "sets the unknown variable " + one.name +
         (meant ? "; did you mean " + std::string(*meant) + "?" : "");
}

// Returns what the file assigns to the variable, or nothing if the file cannot be read.
std::optional<std::string> setting_in(const std::string& path, const std::string& name) {
  const Result<std::string> bytes = read_file(path, kParsedBytesMax);
  const auto lines = bytes ? assignments_in(saved_text(*bytes), {}) : bytes.error();
  if (!lines) return std::nullopt;
  const auto last = std::ranges::find(lines->rbegin(), lines->rend(), name, &Assignment::name);
  return last != lines->rend() ? last->value : "";
}

bool share_a_member(std::string_view some, std::string_view others) {
  const auto address = [](std::string_view url) {
    url = url.substr(0, url.find_last_not_of("/ ") + 1);
    const std::string text = lower_cased(url.substr(url.find_last_of("/ ") + 1));
    return text.starts_with("localhost:") ? "127.0.0.1" + text.substr(text.find(':')) : text;
  };
  const auto all = split_at(some, ',');
  return std::ranges::find_first_of(all, split_at(others, ','), {}, address, address) != all.end();
}

// Our systemd units get their variables from the file that CONCLAVE_UNIT_SETTINGS names. Fails if
// that file contradicts the settings file, since units and shells could then take different locks.
Result<void> check_units(const Variables::Reader& variable, const std::string& file, bool closed) {
  const std::string shared = variable("CONCLAVE_UNIT_SETTINGS").value_or("");
  if (shared.empty() || setting_in(file, "CONCLAVE_ENDPOINTS") == "") return {};
  for (const std::string name : {"CONCLAVE_ENDPOINTS", "CONCLAVE_NAMESPACE"}) {
    const std::string ours = variable(name).value_or("");
    // If the value is not from the units' file, a flag or this unit's own file has overridden it.
    if (setting_in(shared, name).value_or(ours) != ours) return {};
    const std::string theirs = setting_in(file, name).value_or("");
    bool agrees = name == "CONCLAVE_NAMESPACE" ? ours == theirs : share_a_member(ours, theirs);
    // The settings file is unreadable, so only flag units that still have the package's default.
    if (closed) agrees = ours != "127.0.0.1:2379" || variable("CONCLAVE_USER");
    if (ours.empty() || agrees) continue;
    std::string text = shared;
    text += formatted(" has {}={}", name, shell_word(ours));
    text += ", but " + file;
    text += closed ? " is private; copy its settings to the first file"
                   : " has " + shell_word(theirs) + "; delete that setting from the first file";
    text += ", or add CONCLAVE_SETTINGS_FILE=/dev/null there to keep the units where they are";
    return Error{Errc::invalid_argument, printable(text)};
  }
  return {};
}

}  // namespace

std::optional<bool> parse_boolean(std::string_view text) {
  for (const std::string_view yes : {"true", "True", "TRUE", "t", "T", "1"}) {
    if (text == yes) return true;
  }
  for (const std::string_view no : {"false", "False", "FALSE", "f", "F", "0"}) {
    if (text == no) return false;
  }
  return std::nullopt;
}

Error bare_namespace_error(const std::string& origin, const std::string& key_namespace) {
  constexpr const char* kWaysOn =
      " too; end a new namespace with a /, or keep this one's keys and locks with "
      "--bare-namespace, CONCLAVE_BARE_NAMESPACE=true or the option bare_namespace";
  const std::string cause = origin + " is " + shell_word(key_namespace) + ", which would contain ";
  return {Errc::invalid_argument, printable(cause + shell_word(key_namespace + "2/") + kWaysOn)};
}

std::pair<std::string, std::string> setting_of(std::string_view line) {
  const Result<std::vector<Assignment>> found = assignments_in(line, {});
  if (!found || found->empty()) return {};
  return {found->front().name, found->front().value};
}

std::optional<std::string> process_variable(const std::string& name) {
  const char* value = std::getenv(name.c_str());  // NOLINT(concurrency-mt-unsafe): see the header
  if (value == nullptr) return std::nullopt;
  return std::string(value);
}

Result<void> Variables::add_settings_file() {
  const bool has_endpoints = !value("CONCLAVE_ENDPOINTS").empty();
  const std::optional<std::string> named = environment_(kSettingsFileVariable);
  const std::string path = named.value_or(kClientSettingsPath);
  std::error_code failure;
  const auto type = std::filesystem::symlink_status(path, failure).type();
  const bool is_absent = named ? counts_as_unset(path) || path == "/dev/null"
                               : type == std::filesystem::file_type::not_found;
  if (is_absent) return has_endpoints ? Result<void>() : check_default_address_is_meant();
  const bool closed = ::faccessat(AT_FDCWD, path.c_str(), R_OK, AT_EACCESS) != 0 && errno == EACCES;
  if (Result<void> agreed = check_units(environment_, path, closed); !agreed) return agreed;
  if (has_endpoints && (environment_("CONCLAVE_NAMESPACE") || is_overridden("CONCLAVE_NAMESPACE")))
    return {};
  // A service's user may get its endpoints from the environment because the host's file is private.
  if (has_endpoints && !named && closed) return {};
  if (!std::filesystem::is_regular_file(path, failure)) {
    const std::string reason = failure ? failure.message() : "it is not a regular file";
    return Error{Errc::io, printable((named ? kSettingsFileVariable + std::string(": ") : "") +
                                     "cannot read " + path + ": " + reason)};
  }
  if (Result<void> read = read_settings(path); !read) return read;
  if (!has_endpoints) {
    if (!value("CONCLAVE_ENDPOINTS").empty()) return {};
    return Error{Errc::io, path + " has no " + origin("CONCLAVE_ENDPOINTS")};
  }
  // Do not guess whether the file's namespace applies: the endpoints may be another cluster's.
  const std::string key_namespace = value("CONCLAVE_NAMESPACE");
  const std::string setting = origin("CONCLAVE_NAMESPACE") + " is " + shell_word(key_namespace);
  from_file_.clear();
  if (key_namespace.empty()) return {};
  return Error{
      Errc::invalid_argument,
      printable(setting + ", but giving endpoints turns that file off; give the "
                          "namespace too, as --namespace or CONCLAVE_NAMESPACE, or '' for none")};
}

// Fails if another variable names a cluster: the default address would grant locks outside it.
Result<void> Variables::check_default_address_is_meant() const {
  for (const std::string other : {"ETCDCTL_ENDPOINTS", "ETCDCTL_ENDPOINT", "ETCDCTL_PEERS",
                                  "ETCDCTL_DISCOVERY_SRV", "CONCLAVE_ENDPOINT"}) {
    const std::string list(trimmed(value(other)));
    const auto has = [list = list + ","](const std::string& address) {
      return list.find(address + ",") != list.npos || list.find(address + "/") != list.npos;
    };
    if (list.empty() || has("127.0.0.1:2379") || has("localhost:2379")) continue;
    return Error{Errc::invalid_argument,
                 other +
                     " is set, but Conclave reads CONCLAVE_ENDPOINTS; set that variable to "
                     "the same addresses, or to 127.0.0.1:2379 for this host's server"};
  }
  return {};
}

Result<void> Variables::read_settings(const std::string& path) {
  const Result<std::string> bytes = read_file(path, kParsedBytesMax);
  if (!bytes) return Error{Errc::io, bytes.error().message};
  const std::string text = saved_text(*bytes);
  if (const Result<void> known = check_encoding(text); !known)
    return Error{Errc::io, path + ": " + known.error().message};
  Result<std::vector<Assignment>> found = assignments_in(text, environment_);
  if (!found) return Error{Errc::io, path + ": " + found.error().message};
  const bool needs_only_namespace = is_overridden("CONCLAVE_ENDPOINTS");
  for (Assignment& one : *found) {
    std::string place = path + ":" + std::to_string(one.line_number);
    std::string flaw = flaw_of_line(one, text);
    const bool is_needed = std::ranges::count(setting_names(), one.name) > 0 &&
                           !is_overridden(one.name) &&
                           (!needs_only_namespace || one.name == "CONCLAVE_NAMESPACE");
    if (flaw.empty() && is_needed && one.has_unset_variable)
      flaw = "uses an unset variable, or an expansion other than $NAME and ${NAME:-text}";
    if (!flaw.empty()) return Error{Errc::io, printable(place.append(" ").append(flaw))};
    if (is_needed) from_file_[one.name] = {std::move(one.value), std::move(place)};
  }
  if (const auto user = from_file_.find("CONCLAVE_USER"); user != from_file_.end()) {
    std::string& login = user->second.value;
    if (is_overridden("CONCLAVE_PASSWORD")) login = login.substr(0, login.find(':'));
  }
  return {};
}

// A user from the environment also overrides the file's password, and a certificate the file's key.
// A certificate names a user too, so it also overrides the file's login, which would otherwise win.
bool Variables::is_overridden(const std::string& name) const {
  const auto is_set = [this](const std::string& variable) {
    return !counts_as_unset(environment_(variable).value_or(""));
  };
  const std::string file = environment_(kSettingsFileVariable).value_or(kClientSettingsPath);
  if (name == "CONCLAVE_NAMESPACE" && environment_(kNoNamespaceVariable) == file) return true;
  const bool is_password = name == "CONCLAVE_PASSWORD" || name == "CONCLAVE_PASSWORD_FILE";
  if (is_password && (is_set("CONCLAVE_USER") || is_set("CONCLAVE_PASSWORD") ||
                      is_set("CONCLAVE_PASSWORD_FILE"))) {
    return true;
  }
  const bool is_identity = is_password || name == "CONCLAVE_USER" || name == "CONCLAVE_KEY";
  return is_set(name) || (is_identity && is_set("CONCLAVE_CERT"));
}

std::string Variables::value(const std::string& name) const {
  const auto found = from_file_.find(name);
  std::string text =
      found != from_file_.end() ? found->second.value : environment_(name).value_or("");
  if (counts_as_unset(text)) text.clear();
  return text;
}

std::string Variables::origin(const std::string& name) const {
  const auto found = from_file_.find(name);
  return found != from_file_.end() ? formatted("{} ({})", name, found->second.place) : name;
}

}  // namespace conclave::client
