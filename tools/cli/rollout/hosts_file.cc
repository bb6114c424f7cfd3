#include "conclave/cli/rollout/hosts_file.h"

#include <algorithm>
#include <clocale>
#include <cstddef>
#include <cwctype>
#include <filesystem>
#include <map>
#include <optional>
#include <ranges>
#include <set>
#include <span>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/input.h"
#include "conclave/base/text/input_limits.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/numbers.h"
#include "conclave/base/text/saved_text.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/text.h"
#include "conclave/base/text/url.h"
#include "conclave/base/text/utf8.h"
#include "conclave/session/key_part.h"

namespace conclave::cli {
namespace {

constexpr std::string_view kHostHeadings[] = {"host", "hosts", "hostname", "hostnames", "hostid"};
constexpr std::string_view kZoneHeadings[] = {"zone", "zones", "zonename", "az",
                                              "availabilityzone"};
// If the first row has one of these cells but no column `host`, it is a faulty header.
constexpr std::string_view kOtherHeadings[] = {"name", "id",   "server", "node", "machine",
                                               "fqdn", "zone", "host",   "hosts"};
constexpr std::string_view kListSeparators = ",;\t ";

using HostCells = std::vector<std::string>;

// How the lines of a file are divided. The default is a list without a header.
struct HostsLayout {
  std::string_view separators = kListSeparators;
  HostCells header{};
  std::size_t header_line = 0;
  std::size_t host_column = 0;
  std::optional<std::size_t> zone_column = 1;
};

std::string at_hosts_line(std::size_t line, const std::string& text) {
  return formatted("line {}: {}", line, text);
}

Error wrong_hosts_line(std::size_t line, const std::string& text) {
  return {Errc::invalid_argument, at_hosts_line(line, text)};
}

std::string shown_cell(const std::string& cell) {
  return "'" + printable(as_utf8(cell.substr(0, 80))) + "'";
}

// Removes a quoted cell from the start of `text`. A doubled quote stands for one quote.
std::optional<std::string> take_quoted_cell(std::string_view& text) {
  std::string cell;
  for (std::size_t at = 1; at < text.size(); ++at) {
    if (text[at] == '"') {
      ++at;
      if (!text.substr(at).starts_with('"')) {
        text.remove_prefix(at);
        return cell;
      }
    }
    cell += text[at];
  }
  return std::nullopt;
}

// Returns the length of the Ansible variable at the start of `text`, such as roles=web,cache.
// Returns 0 if there is no variable, and nullopt if a quote is not closed.
std::optional<std::size_t> inventory_variable_size(std::string_view text) {
  std::size_t at = text.find_first_of("=,;\t \n");
  if (at == std::string_view::npos || text[at] != '=') return 0;
  char quote = '\0';
  for (; at < text.size() && text[at] != '\n'; ++at) {
    const char c = text[at];
    if (quote == '\0' && (c == ' ' || c == '\t')) break;
    if (c == '\\' && quote != '\'' && at + 1 < text.size() && text[at + 1] != '\n') {
      ++at;
    } else if (c == '"' || c == '\'') {
      if (quote == '\0' || quote == c) quote = quote == c ? '\0' : c;
    }
  }
  return quote == '\0' ? std::optional(at) : std::nullopt;
}

// Removes one row from the start of `text`, and returns its cells without the empty ones at its
// end. A quoted cell may span lines. Returns nothing if a quote is not closed.
std::optional<HostCells> take_hosts_row(std::string_view& text, const HostsLayout& layout) {
  const bool is_list = layout.separators == kListSeparators;
  const std::string ends = std::string(layout.separators) + '\n';
  const auto skip_blanks = [&] {
    while (text.starts_with(' ') || (is_list && text.starts_with('\t'))) text.remove_prefix(1);
  };
  HostCells cells;
  bool follows_blank = false;
  for (skip_blanks(); !text.empty() && text.front() != '\n'; skip_blanks()) {
    if (text.front() == '#' && (is_list || cells.empty())) break;
    // An inventory's comment may begin with a semicolon.
    if (cells.empty() && layout.separators != ";" && text.front() == ';') break;
    const std::optional<std::size_t> variable =
        is_list && follows_blank ? inventory_variable_size(text) : 0;
    if (!variable) return std::nullopt;
    if (*variable > 0) {
      cells.emplace_back(text.substr(0, *variable));
      text.remove_prefix(*variable);
      continue;
    }
    std::optional<std::string> cell = text.front() == '"' ? take_quoted_cell(text) : "";
    if (!cell) return std::nullopt;
    std::string_view plain = text.substr(0, text.find_first_of(ends));
    // A table may have a cell such as "Rack #5". So only " # " in the last column starts a comment.
    const std::size_t comment =
        cells.size() + 1 < layout.header.size() ? std::string_view::npos : plain.find(" # ");
    plain = plain.substr(0, comment);
    cells.emplace_back(without_padding(cell->append(plain)));
    if (comment != std::string_view::npos) break;
    text.remove_prefix(plain.size());
    skip_blanks();
    follows_blank = text.substr(0, 1).find_first_of(layout.separators) != 0;
    if (!follows_blank) text.remove_prefix(1);
  }
  take_until(text, '\n');
  while (!cells.empty() && cells.back().empty()) cells.pop_back();
  // A spreadsheet quotes comments that contain a comma, and may write a first line "sep=;".
  if (!cells.empty() && (cells[0].starts_with('#') || cells[0].starts_with("sep="))) cells.clear();
  return cells;
}

std::vector<std::size_t> columns_headed(const HostCells& header,
                                        std::span<const std::string_view> headings) {
  std::vector<std::size_t> columns;
  for (std::size_t column = 0; column < header.size(); ++column) {
    std::string heading = lower_cased(header[column]);
    std::erase_if(heading, [](char c) { return c == ' ' || c == '_' || c == '-'; });
    if (std::ranges::contains(headings, heading)) columns.push_back(column);
  }
  return columns;
}

// Returns the layout that the header gives, and removes the lines up to the header from `text`.
Result<HostsLayout> take_hosts_header(std::string_view& text) {
  std::size_t first_row = 0;
  std::string_view rest = text;
  for (std::size_t number = 1; !rest.empty(); ++number) {
    const std::string_view line = take_until(rest, '\n');
    // Do not mistake an inventory's variable, such as roles=db,host, for a header.
    const bool may_be_header = lower_cased(line).contains("host") && !line.contains('=');
    for (const std::string_view separators : {",", ";", "\t", kListSeparators.data()}) {
      if (!may_be_header) break;
      std::string_view row = line;
      HostsLayout layout{.separators = separators, .header_line = number};
      layout.header = take_hosts_row(row, layout).value_or(HostCells());
      const std::vector<std::size_t> hosts = columns_headed(layout.header, kHostHeadings);
      const std::vector<std::size_t> zones = columns_headed(layout.header, kZoneHeadings);
      // Neither the title "Our hosts" nor the comment "; hosts" is a header.
      const bool needs_zone = separators == kListSeparators || trimmed(line).starts_with(';');
      if (hosts.empty() || (needs_zone && zones.empty())) continue;
      if (hosts.size() > 1 || zones.size() > 1) {
        return wrong_hosts_line(number, "name only one column host, and only one zone");
      }
      if (first_row != 0) {
        return wrong_hosts_line(first_row, formatted("this line is above the header in line {}; "
                                                     "move it down, or begin it with #",
                                                     number));
      }
      layout.host_column = hosts.front();
      layout.zone_column = zones.empty() ? std::nullopt : std::optional(zones.front());
      text = rest;
      return layout;
    }
    std::string_view row = line;
    if (first_row == 0 && take_hosts_row(row, {}) != HostCells()) first_row = number;
  }
  return HostsLayout{};
}

// Turns the inventory's row "web1 ansible_host=10.0.0.1 zone=a" into "web1 a". If no variable is
// named zone, returns one of the user's own variables, which may have been meant as the zone.
std::string drop_inventory_variables(HostCells& cells) {
  const auto is_variable = [](const std::string& cell) { return cell.contains('='); };
  if (cells.size() < 2 || !std::all_of(cells.begin() + 1, cells.end(), is_variable)) return "";
  std::string ignored;
  for (const std::string& cell : std::exchange(cells, {cells.front()}) | std::views::drop(1)) {
    if (lower_cased(cell).starts_with("zone=")) {
      cells.push_back(cell.substr(cell.find('=') + 1));
      std::erase_if(cells.back(), [](char c) { return c == '"' || c == '\''; });
    } else if (!cell.starts_with("ansible_")) {
      ignored = cell;
    }
  }
  return cells.size() == 1 ? ignored : "";
}

Result<HostsFile::Host, std::string> host_in_row(const HostCells& cells,
                                                 const HostsLayout& layout) {
  const bool has_header = !layout.header.empty();
  if (!has_header && cells.size() > 2) {
    return std::string(
        "this line has more than a host and a zone; write one host on each line, begin a title "
        "with #, or add a header that names the columns host and zone");
  }
  // If blanks separate the columns, an empty cell is invisible, and later cells shift left.
  const bool may_have_moved = layout.separators == kListSeparators && cells.size() > 1;
  if (has_header && cells.size() != layout.header.size() &&
      (may_have_moved || cells.size() > layout.header.size())) {
    return formatted("this line has {} columns, but the header in line {} has {}", cells.size(),
                     layout.header_line, layout.header.size());
  }
  const auto cell = [&cells](std::size_t column) {
    return column < cells.size() ? cells[column] : std::string();
  };
  HostsFile::Host host{cell(layout.host_column), cell(layout.zone_column.value_or(cells.size()))};
  Result<void> good = session::check_part("the host's name", host.id);
  if (good && !host.zone.empty()) good = session::check_part("the zone", host.zone);
  if (!good) return good.error().message;
  if (!is_utf8(host.id) || !is_utf8(host.zone)) {
    return std::string("this line is not UTF-8; save the file as CSV in UTF-8");
  }
  if (host.id.find_first_of(" ,;\"'`|=*()[]{}<>#") != std::string::npos ||
      host.id.starts_with('-') || !invisible_character_in(host.id).empty()) {
    return shown_cell(host.id) + " is not the name of one host; list only hosts, one on each line";
  }
  // --id takes any text, but without a header, root@web1 or web1:22 is probably a mistake.
  if (!has_header && !is_alphanumeric_or(host.id, "._-") && !is_bindable_host(host.id)) {
    return shown_cell(host.id) + " is no host name; if it is a host's --id, add the header host";
  }
  return host;
}

// Returns a zone's letters and numbers, so that "rack-1", "Rack 1" and "RACK_01" are equal. With
// `hides_accents`, all accented letters are equal too, even if the accent is a combining character.
std::wstring zone_without_spelling(const std::string& zone, bool hides_accents) {
  static const locale_t unicode = ::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  static const locale_t locale = unicode ? unicode : ::newlocale(LC_CTYPE_MASK, "C", nullptr);
  std::wstring plain;
  bool is_in_number = false;
  for (wint_t c : std::filesystem::path(zone).u32string()) {
    const bool is_accent = c >= 0x300 && c < 0x370;
    if (is_accent && !plain.empty()) plain.pop_back();
    if (is_accent || (hides_accents && c >= 0xc0 && c < 0x250)) c = 0xe9;
    const bool is_digit = c >= '0' && c <= '9';
    // A dash before each number distinguishes "1-11" from "11-1".
    if (!std::exchange(is_in_number, is_digit) && is_digit) plain += '-';
    if ((::iswpunct_l(c, locale) != 0 && c != '+') || ::iswspace_l(c, locale) != 0) continue;
    if (c != '0' || !plain.ends_with('-')) plain += static_cast<wchar_t>(::towlower_l(c, locale));
  }
  return plain;
}

// Two spellings of one zone would let two of its hosts upgrade at once under --zone-limit 1.
Result<void> check_zones(const HostsFile& file, const std::vector<std::size_t>& lines) {
  // In UTF-8, the usual combining accents, which macOS writes, begin with this byte.
  const bool has_accents = std::ranges::any_of(
      file.hosts, [](const HostsFile::Host& host) { return host.zone.contains('\xcc'); });
  std::map<std::wstring, std::size_t> first_hosts;
  for (const auto& [i, host] : std::views::enumerate(file.hosts)) {
    if (host.zone.empty()) continue;
    if (host.zone.starts_with('#')) {
      return wrong_hosts_line(lines[i], shown_cell(host.zone) +
                                            " is a comment or a spreadsheet's "
                                            "error; name the zone, or leave it out");
    }
    const auto [name, first] =
        *first_hosts.emplace(zone_without_spelling(host.zone, has_accents), i).first;
    if (!name.empty() && host.zone == file.hosts[first].zone) continue;
    const std::string why = name.empty()
                                ? "has no letter or digit; name the zone, or leave it out"
                                : formatted("is another spelling of {} in line {}; choose one",
                                            shown_cell(file.hosts[first].zone), lines[first]);
    return wrong_hosts_line(lines[i], formatted("the zone {} {}", shown_cell(host.zone), why));
  }
  return {};
}

// Without a header, the second column might also hold further hosts or their addresses.
Result<void> check_unnamed_column(HostsFile& file, const std::vector<std::size_t>& lines) {
  constexpr std::size_t kHostsForPattern = 4;
  const std::set<std::string_view> ids(std::from_range,
                                       file.hosts | std::views::transform(&HostsFile::Host::id));
  std::set<std::string_view> zones;
  for (const auto& [host, line] : std::views::zip(file.hosts, lines)) {
    if (host.zone.empty()) continue;
    zones.insert(host.zone);
    if (ids.size() == 1 || ids.contains(host.zone) || is_bindable_host(host.zone) ||
        is_bindable_host(host.id)) {
      return wrong_hosts_line(line, shown_cell(host.zone) +
                                        " may be a zone or a host; write one host on each line, "
                                        "or add the header host,zone");
    }
  }
  if (zones.size() == ids.size() && zones.size() >= kHostsForPattern) {
    file.doubt_about_zones = at_hosts_line(
        lines.front(), "no two hosts share a zone; if that is right, add the header host,zone");
  }
  return {};
}

// A table may name each zone only in the zone's first row. Suspect this if no zone repeats and
// several hosts have no zone. Only warn if these hosts come last: they may pass their own --zone.
void judge_empty_cell(HostsFile& file, const std::string& remark) {
  const auto has_zone = [](const HostsFile::Host& host) { return !host.zone.empty(); };
  std::multiset<std::string_view> zones;
  for (const auto& host : file.hosts | std::views::filter(has_zone)) zones.insert(host.zone);
  const bool repeats = std::ranges::adjacent_find(zones) != zones.end();
  const std::size_t empty = file.hosts.size() - zones.size();
  if (repeats && empty < zones.size()) return;
  const bool come_last = zones.size() > 1 && std::ranges::is_partitioned(file.hosts, has_zone);
  (repeats || empty == 1 || come_last ? file.warning : file.doubt_about_zones) = remark;
}

// Returns a warning for the first row that is unlike the others. A title, an unknown header or a
// total would be misread as a host. A second host in a row would be misread as a zone.
std::string warning_about_odd_row(const std::vector<HostsFile::Host>& hosts,
                                  const std::vector<std::size_t>& lines, bool has_header) {
  const auto stem = [](const std::string& id) {
    return id.substr(0, id.find_first_of("0123456789.:"));
  };
  const auto is_word = [&](const HostsFile::Host& host) { return stem(host.id) == host.id; };
  const auto is_number = [](const std::string& zone) {
    return parse_integer<int>(zone).has_value();
  };
  const HostsFile::Host& first = hosts.front();
  const bool has_one_word = hosts.size() > 1 && std::ranges::count_if(hosts, is_word) == 1;
  const bool is_title =
      !has_header && has_one_word &&
      (first.zone.empty() ? first.id != lower_cased(first.id)
                          : std::ranges::count(hosts, first.zone, &HostsFile::Host::zone) == 1);
  for (const auto& [host, line] : std::views::zip(hosts, lines)) {
    const bool is_total = host.zone.empty() ? has_header && has_one_word &&
                                                  &host == &hosts.back() && !first.zone.empty()
                                            : is_number(host.zone) && !is_number(first.zone);
    if (is_word(host) && (is_total || (is_title && &host == &first)))
      return at_hosts_line(
          line, shown_cell(host.id) + " is read as a host; if it is none, begin this line with #");
    if (!has_header && stem(host.zone) != host.zone && stem(host.zone) == stem(host.id))
      return at_hosts_line(line,
                           shown_cell(host.zone) + " looks like a host, but is read as a zone");
  }
  return "";
}

}  // namespace

Result<HostsFile> parse_hosts_file(std::string_view bytes) {
  if (bytes.starts_with("PK\x03\x04") || bytes.starts_with("\xd0\xcf\x11\xe0")) {
    return Error{Errc::invalid_argument, "this is a spreadsheet's own format; save it as CSV"};
  }
  const std::string whole = saved_text(bytes);
  if (const Result<void> known = check_encoding(whole); !known) return known.error();
  if (const Result<void> fits = check_line_limits(whole); !fits) return fits.error();
  std::string_view text = whole;
  const Result<HostsLayout> layout = take_hosts_header(text);
  if (!layout) return layout.error();
  const bool has_header = !layout->header.empty();
  HostsFile file;
  const auto doubt = [&file](std::size_t line, const std::string& why) {
    if (file.doubt_about_zones.empty()) file.doubt_about_zones = at_hosts_line(line, why);
  };
  if (layout->header.size() > 1 && !layout->zone_column) {
    doubt(layout->header_line,
          "no column is named zone; if one holds the zones, rename that column to zone; if the "
          "hosts give their own --zone, add an empty column zone");
  }
  std::string empty_cell;
  std::vector<std::size_t> lines;             // of each host
  std::map<std::string, std::size_t> places;  // of each host, by its name without capitals
  for (std::size_t next_line = layout->header_line + 1; !text.empty();) {
    const std::size_t line = next_line;
    const std::string_view before = text;
    std::optional<HostCells> cells = take_hosts_row(text, *layout);
    if (!cells) return wrong_hosts_line(line, "a quote is not closed");
    const std::string_view row = before.substr(0, before.size() - text.size());
    next_line += static_cast<std::size_t>(std::ranges::count(row, '\n'));
    // Concatenated files repeat the header.
    if (cells->empty() || std::ranges::equal(*cells, layout->header, {}, lower_cased, lower_cased))
      continue;
    if (!has_header && lines.empty() && !columns_headed(*cells, kOtherHeadings).empty()) {
      return wrong_hosts_line(line,
                              "this line looks like a header; name its columns host and zone, or "
                              "add that header above it");
    }
    const std::string ignored = has_header ? "" : drop_inventory_variables(*cells);
    if (!ignored.empty())
      doubt(line, shown_cell(ignored) + " is ignored; give the host zone=NAME, or an empty zone=");
    const Result<HostsFile::Host, std::string> host = host_in_row(*cells, *layout);
    if (!host) return wrong_hosts_line(line, host.error());
    // In a table, an empty cell may stand for the value above it.
    if (host->zone.empty() && !lines.empty() && !file.hosts.back().zone.empty() &&
        row.find_first_of(",;\t") < row.find_first_of("#=") && empty_cell.empty()) {
      empty_cell = at_hosts_line(line, shown_cell(host->id) +
                                           " has no zone, unlike the line above; give each host "
                                           "its zone, or list the hosts without one first");
    }
    const auto [place, is_new] = places.emplace(lower_cased(host->id), lines.size());
    if (is_new) {
      file.hosts.push_back(*host);
      lines.push_back(line);
    } else if (const HostsFile::Host& first = file.hosts[place->second]; first != *host) {
      return wrong_hosts_line(
          line,
          formatted("{} is also in line {}, with {}", shown_cell(host->id), lines[place->second],
                    first.id != host->id ? "other capitals" : "another zone"));
    }
  }
  if (file.hosts.empty()) return Error{Errc::invalid_argument, "the file lists no host"};
  Result<void> good = check_zones(file, lines);
  if (good && !has_header) good = check_unnamed_column(file, lines);
  if (!good) return good.error();
  file.warning = warning_about_odd_row(file.hosts, lines, has_header);
  if (!empty_cell.empty()) judge_empty_cell(file, empty_cell);
  return file;
}

}  // namespace conclave::cli
