#include "conclave/cli/rollout/listed_zones.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include <utf8proc.h>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/letter_case.h"

namespace conclave::cli {
namespace {

using ListedHosts = std::vector<HostsFile::Host>;

constexpr std::string_view kDittoMarks[] = {"\"", "''", "〃", "„", "”", "^", "↑", "ditto", "same"};
constexpr std::string_view kPlaceholders[] = {
    "-", "--", "–", "—", "?", "n/a", "#n/a", "none", "<none>", "null", "nan", "tbd", "unknown"};
constexpr std::string_view kHostStates[] = {
    "up",     "down",   "ok",      "ready",   "notready", "running",  "stopped",
    "active", "online", "offline", "alive",   "failed",   "healthy",  "true",
    "false",  "yes",    "no",      "enabled", "success",  "inactive", "disabled"};

template <class Words>
bool is_any_of(const std::string& zone, const Words& words) {
  return std::ranges::count(words, lower_cased(zone)) > 0;
}

std::string about_zone(std::size_t line, const std::string& zone, const std::string& text) {
  return formatted("line {}: '{}' {}", line, printable(zone), text);
}

// Returns the text in lower case and in one Unicode form (NFKC), without invisible characters. Text
// that is not UTF-8 only has its ASCII letters folded.
std::string unicode_folded(const std::string& text) {
  const std::unique_ptr<utf8proc_uint8_t, void (*)(void*)> folded(
      utf8proc_NFKC_Casefold(reinterpret_cast<const utf8proc_uint8_t*>(text.c_str())), std::free);
  return folded ? reinterpret_cast<const char*>(folded.get()) : lower_cased(text);
}

// Normalizes a zone name, so that "rack-1", "Rack 1", "RACK_01" and "rack-1." are equal.
std::string zone_without_spelling(const std::string& zone) {
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  std::string text = unicode_folded(zone);
  text.erase(text.find_last_not_of(". ") + 1);
  std::string plain;
  bool is_in_number = false;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == ' ' || c == '-' || c == '_' || c == '#') {
      is_in_number = false;
    } else if (!is_digit(c)) {
      plain += c;
      is_in_number = false;
    } else if (is_in_number || c != '0' || at + 1 == text.size() || !is_digit(text[at + 1])) {
      // The mark keeps "1-11" apart from "11-1".
      if (!is_in_number) plain += '-';
      plain += c;
      is_in_number = true;
    }
  }
  return plain;
}

// Merging zones can only lower the number of parallel upgrades, so a wrong merge is safe.
void join_spellings(HostsFile& file, const std::vector<std::size_t>& lines) {
  std::map<std::string, std::size_t> first_hosts;
  std::set<std::string> told;
  for (std::size_t i = 0; i < file.hosts.size(); ++i) {
    std::string& zone = file.hosts[i].zone;
    if (zone.empty()) continue;
    const std::size_t first = first_hosts.emplace(zone_without_spelling(zone), i).first->second;
    const std::string& name = file.hosts[first].zone;
    if (zone == name) continue;
    if (told.insert(zone).second) {
      file.warnings.push_back(about_zone(
          lines[i], zone,
          formatted("is read as the zone '{}' of line {}", printable(name), lines[first])));
    }
    zone = name;
  }
}

// A spreadsheet saves a merged cell only in its first row, so each zone then appears once. That is
// unlikely to be the cause if only one host lacks a zone, or if all hosts without a zone come last,
// after several zones.
void check_merged_cells(HostsFile& file, const std::vector<std::size_t>& lines, bool lacks_cells) {
  const ListedHosts& hosts = file.hosts;
  const auto has_zone = [](const HostsFile::Host& host) { return !host.zone.empty(); };
  const auto empty = std::ranges::find_if_not(hosts, has_zone);
  if (empty == hosts.begin() || empty == hosts.end()) return;
  std::set<std::string_view> zones;
  for (const HostsFile::Host& host : hosts) {
    if (has_zone(host)) zones.insert(host.zone);
  }
  const auto with_zone = std::ranges::count_if(hosts, has_zone);
  const auto without_zone = std::ssize(hosts) - with_zone;
  const bool is_each_once = std::ssize(zones) == with_zone;
  if (!is_each_once && without_zone < with_zone) return;
  std::string line = about_zone(lines[static_cast<std::size_t>(empty - hosts.begin())], empty->id,
                                "has no zone, or shares a merged cell with the line above; give "
                                "each host its zone, or list the hosts without one first");
  const bool come_last = with_zone > 1 && std::none_of(empty, hosts.end(), has_zone);
  const bool looks_merged = is_each_once && without_zone > 1 && !come_last && !lacks_cells;
  if (looks_merged && file.doubt_about_zones.empty()) {
    file.doubt_about_zones = std::move(line);
  } else {
    file.warnings.push_back(std::move(line));
  }
}

// Returns what the second column seems to hold instead of a zone, or "" if it may be a zone.
std::string_view other_meaning(const HostsFile::Host& host) {
  const std::string& zone = host.zone;
  if (zone.contains('=')) return "a variable";
  const std::string_view digits = std::string_view(zone).substr(0, zone.find_first_of(":/"));
  const bool is_ipv4 = std::ranges::count(digits, '.') == 3 && !digits.ends_with(".0") &&
                       digits.find_first_not_of("0123456789.") == std::string::npos;
  const bool is_ipv6_or_mac =
      std::ranges::count(zone, ':') >= 2 &&
      lower_cased(zone).find_first_not_of("0123456789abcdef:/") == std::string::npos;
  if (is_ipv4 || is_ipv6_or_mac || zone.contains('@') || zone.contains("://")) {
    return "an address";
  }
  if (lower_cased(zone).starts_with(lower_cased(host.id) + ".") ||
      lower_cased(host.id).starts_with(lower_cased(zone) + ".")) {
    return "another name of the host";
  }
  return is_any_of(zone, kHostStates) ? "a state" : "";
}

// Addresses and aliases are unique, so a column with repeated values probably holds zones. States
// repeat too, so they are rejected only if the column holds nothing but states.
void check_unnamed_column(HostsFile& file, const std::vector<std::size_t>& lines) {
  constexpr std::size_t kHostsForPattern = 4;
  const std::string advice = "; remove that column, or add the header host,zone";
  std::multiset<std::string_view> zones;
  for (const HostsFile::Host& host : file.hosts) {
    if (!host.zone.empty()) zones.insert(host.zone);
  }
  const bool repeats = std::ranges::adjacent_find(zones) != zones.end();
  const bool has_only_states = std::ranges::all_of(
      zones, [](std::string_view zone) { return is_any_of(std::string(zone), kHostStates); });
  for (std::size_t i = 0; i < file.hosts.size(); ++i) {
    const HostsFile::Host& host = file.hosts[i];
    const std::string meaning(host.zone.empty() ? "" : other_meaning(host));
    if (meaning.empty()) continue;
    const bool is_zone = is_any_of(host.zone, kHostStates) ? !has_only_states : repeats;
    if (is_zone) {
      file.warnings.push_back(
          about_zone(lines[i], host.zone, "looks like " + meaning + ", but is read as a zone"));
    } else if (file.doubt_about_zones.empty()) {
      const std::string doubt = "looks like " + meaning + ", not a zone";
      file.doubt_about_zones = about_zone(lines[i], host.zone, doubt + advice);
    }
    return;
  }
  if (repeats || zones.size() != file.hosts.size() || !file.doubt_about_zones.empty()) return;
  const auto is_numbered = [](const HostsFile::Host& host) {
    return host.id.find_first_not_of("0123456789.)") == std::string::npos;
  };
  if (std::ranges::all_of(file.hosts, is_numbered)) {
    file.doubt_about_zones = about_zone(lines.front(), file.hosts.front().id,
                                        "looks like a number of the line, not a host" + advice);
  } else if (zones.size() >= kHostsForPattern) {
    file.doubt_about_zones = about_zone(lines.front(), file.hosts.front().zone,
                                        "is read as a zone, but no two hosts share one" + advice);
  }
}

}  // namespace

void check_zones(HostsFile& file, const std::vector<std::size_t>& lines, const ZoneColumn& column) {
  bool has_placeholder = false;
  for (std::size_t i = 0; i < file.hosts.size(); ++i) {
    const std::string& zone = file.hosts[i].zone;
    if (is_any_of(zone, kDittoMarks) && file.doubt_about_zones.empty()) {
      file.doubt_about_zones =
          about_zone(lines[i], zone, "may stand for the zone above; give each host its zone");
    } else if (is_any_of(zone, kPlaceholders) && !std::exchange(has_placeholder, true)) {
      file.warnings.push_back(about_zone(
          lines[i], zone, "is read as the name of a zone; if the host has none, leave it out"));
    }
  }
  join_spellings(file, lines);
  if (!column.has_heading) check_unnamed_column(file, lines);
  check_merged_cells(file, lines, column.lacks_cells);
}

}  // namespace conclave::cli
