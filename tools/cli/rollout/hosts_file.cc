#include "conclave/cli/rollout/hosts_file.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/input.h"
#include "conclave/base/text/input_limits.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/saved_text.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/utf8.h"
#include "conclave/cli/rollout/listed_zones.h"
#include "conclave/session/key_part.h"

namespace conclave::cli {
namespace {

constexpr std::string_view kHostHeadings[] = {"host", "hosts", "hostname", "hostnames", "hostid"};
// These headings count only if none of kHostHeadings is present. They could also be host names.
constexpr std::string_view kVagueHostHeadings[] = {"name",     "names",   "id",         "fqdn",
                                                   "server",   "servers", "servername", "machine",
                                                   "machines", "node",    "nodes",      "nodename"};
constexpr std::string_view kZoneHeadings[] = {"zone", "zones", "zonename", "az",
                                              "availabilityzone"};
// Headings that might, but need not, mean the zones that --zone-limit counts.
constexpr std::string_view kVagueZoneHeadings[] = {
    "rack",    "racks",         "rackid",     "rackname",  "cabinet", "room",
    "dc",      "site",          "location",   "region",    "pod",     "cell",
    "chassis", "failuredomain", "datacenter", "datacentre"};
// Headings of other columns that tools commonly print beside host names.
constexpr std::string_view kOtherHeadings[] = {
    "status", "state", "role",   "roles", "age",   "version", "ip",    "address", "ipaddress",
    "port",   "type",  "uptime", "os",    "owner", "note",    "notes", "comment", "env"};
constexpr int kWarningsOfAKindMax = 10;
constexpr std::string_view kListSeparators = ",;\t ";

using HostCells = std::vector<std::string>;

// How the lines of a file are divided. The default is a list without a header.
struct HostsLayout {
  std::string_view separators = kListSeparators;
  HostCells header{};
  std::string_view header_text{};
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

// An inventory's comment may begin with a semicolon. But ";host;zone" is a row of a table whose
// first column is empty.
bool begins_inventory_comment(std::string_view text) {
  if (!text.starts_with(';')) return false;
  std::string_view line = take_until(text, '\n');
  int cells = 0;
  while (!line.empty()) {
    const std::string_view cell = take_until(line, ';');
    if (!cell.empty() && !cell.starts_with(' ')) ++cells;
  }
  return cells < 2;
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
    if (cells.empty() && layout.separators != ";" && begins_inventory_comment(text)) break;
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
    // A table may have a cell such as "Rack #5", so its comments follow the last column, as " # ".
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
  // A spreadsheet quotes a comment that has a comma.
  if (!cells.empty() && cells.front().starts_with('#')) cells.clear();
  return cells;
}

bool is_one_of(const std::string& cell, std::span<const std::string_view> headings) {
  std::string heading = lower_cased(cell);
  std::erase_if(heading, [](char c) { return c == ' ' || c == '_' || c == '-' || c == ':'; });
  return std::ranges::contains(headings, heading);
}

std::vector<std::size_t> columns_headed(const HostCells& header,
                                        std::span<const std::string_view> headings) {
  std::vector<std::size_t> columns;
  for (std::size_t column = 0; column < header.size(); ++column) {
    if (is_one_of(header[column], headings)) columns.push_back(column);
  }
  return columns;
}

// Returns the layout if `line` is a header. kVagueHostHeadings count only if `at_top` is true.
Result<std::optional<HostsLayout>> as_hosts_header(std::string_view line, std::size_t number,
                                                   bool at_top) {
  for (const std::string_view separators :
       {std::string_view(","), std::string_view(";"), std::string_view("\t"), kListSeparators}) {
    HostsLayout layout{.separators = separators, .header_text = line, .header_line = number};
    std::string_view rest = line;
    layout.header = take_hosts_row(rest, layout).value_or(HostCells());
    std::vector<std::size_t> hosts = columns_headed(layout.header, kHostHeadings);
    if (hosts.empty() && at_top) hosts = columns_headed(layout.header, kVagueHostHeadings);
    const std::vector<std::size_t> zones = columns_headed(layout.header, kZoneHeadings);
    // A title such as "Our hosts" is no header.
    const auto is_heading = [](const std::string& cell) {
      return is_one_of(cell, kOtherHeadings) || is_one_of(cell, kVagueZoneHeadings);
    };
    const bool has_only_headings =
        at_top && layout.header.size() > 1 &&
        std::ranges::count_if(layout.header, is_heading) + 1 == std::ssize(layout.header);
    const bool is_prose = separators == kListSeparators && zones.empty() && !has_only_headings;
    if (hosts.empty() || is_prose) continue;
    for (const std::vector<std::size_t>& columns : {hosts, zones}) {
      if (columns.size() < 2) continue;
      return wrong_hosts_line(number, formatted("the columns {} and {} could both be meant; name "
                                                "only one column host, and only one zone",
                                                shown_cell(layout.header[columns[0]]),
                                                shown_cell(layout.header[columns[1]])));
    }
    layout.host_column = hosts.front();
    layout.zone_column = zones.empty() ? std::nullopt : std::optional(zones.front());
    return std::optional(std::move(layout));
  }
  return std::optional<HostsLayout>();
}

// Looks for a header. If there is one, it removes the header and the titles above it from `text`.
Result<HostsLayout> take_hosts_header(std::string_view& text, std::vector<std::string>& warnings) {
  std::vector<std::string> titles;
  std::size_t first_name_line = 0;
  std::string_view rest = text;
  for (std::size_t number = 1; !rest.empty(); ++number) {
    if (text.size() - rest.size() > kParsedBytesMax) break;  // this search is slow
    const std::string_view line = take_until(rest, '\n');
    std::string_view copy = line;
    const HostCells words = take_hosts_row(copy, {}).value_or(HostCells{"\""});
    if (words.empty() || line.starts_with("sep=")) continue;
    const bool at_top = titles.empty() && first_name_line == 0;
    // A variable such as roles=db,host must not pass for a heading.
    const bool has_variable = words.size() > 1 && words[1].find('=') != std::string::npos;
    Result<std::optional<HostsLayout>> header =
        as_hosts_header(has_variable ? "" : line, number, at_top);
    if (!header) return header.error();
    std::optional<HostsLayout>& layout = *header;
    if (layout && first_name_line != 0) {
      return wrong_hosts_line(first_name_line, "this line is above the header in line " +
                                                   std::to_string(number) +
                                                   "; move it down, or begin it with #");
    }
    if (layout) {
      warnings = std::move(titles);
      text = rest;
      return *std::move(layout);
    }
    if (without_padding(line).find(' ') != std::string_view::npos) {
      if (std::ssize(titles) < kWarningsOfAKindMax)
        titles.push_back(at_hosts_line(number, "this line is above the header, and is ignored"));
    } else if (first_name_line == 0) {
      first_name_line = number;
    }
  }
  return HostsLayout{};
}

// "web1 ansible_host=10.0.0.1 zone=a" becomes "web1 a". If no variable names the zone, returns the
// ignored variables. Exception: a single custom variable, as in "web1 switch=3", is kept unchanged
// as the zone.
HostCells drop_inventory_variables(HostCells& cells) {
  const auto is_variable = [](const std::string& cell) {
    const std::size_t equals = cell.find('=');
    return equals != 0 && equals != std::string::npos;
  };
  if (cells.size() < 2 || !std::all_of(cells.begin() + 1, cells.end(), is_variable)) return {};
  HostCells variables(cells.begin() + 1, cells.end());
  cells.resize(1);
  for (const auto headings : {std::span<const std::string_view>(kZoneHeadings),
                              std::span<const std::string_view>(kVagueZoneHeadings)}) {
    std::vector<std::string_view> values;
    for (std::string_view variable : variables) {
      if (is_one_of(std::string(take_until(variable, '=')), headings)) values.push_back(variable);
    }
    if (values.size() != 1) continue;
    std::erase_if(cells.emplace_back(values.front()), [](char c) { return c == '"' || c == '\''; });
    return {};
  }
  if (variables.size() > 1 || variables.front().starts_with("ansible_")) return variables;
  cells.push_back(variables.front());
  return {};
}

// Warns about an ignored custom variable, because it might have been meant as the zone.
void warn_of_variables(const HostCells& ignored, std::size_t line, HostsFile& file) {
  const auto own = std::ranges::find_if(
      ignored, [](const std::string& variable) { return !variable.starts_with("ansible_"); });
  if (own == ignored.end() || !file.doubt_about_zones.empty()) return;
  file.doubt_about_zones = at_hosts_line(
      line, shown_cell(*own) + " is ignored, so the host has no zone; name one variable zone");
}

// Detects group, label and total rows. Returns why the row is no host, or "" if it may be one.
std::string why_no_host(const HostCells& cells, const HostsFile::Host& host,
                        const std::vector<HostsFile::Host>& above) {
  constexpr std::string_view kSumLabels[] = {"total", "totals", "grandtotal", "sum", "count"};
  const auto is_number = [](const std::string& cell) {
    return !cell.empty() && cell.find_first_not_of("0123456789") == std::string::npos;
  };
  const std::string& id = host.id;
  if (id.starts_with('[') && id.ends_with(']')) {
    return "is a group of an Ansible inventory; list only the hosts, one on each line";
  }
  // An IPv6 address may end in two colons.
  if (id.ends_with(':') && !id.ends_with("::")) {
    return "is a label, as in YAML; list only the hosts, one on each line";
  }
  const bool is_count = id.starts_with('(') || (cells.size() > 1 && cells[1].starts_with('(') &&
                                                is_one_of(id, kHostHeadings));
  // A host may be named "count", and zones may be numbers. Earlier rows show if they are.
  const auto has_real_zone = [&] {
    if (!is_number(host.zone)) return !host.zone.empty();
    return host.zone != std::to_string(above.size()) &&
           std::ranges::all_of(std::span(above).first(std::min<std::size_t>(above.size(), 100)),
                               is_number, &HostsFile::Host::zone);
  };
  if (is_count ||
      (is_one_of(id, kSumLabels) && std::ranges::any_of(cells, is_number) && !has_real_zone())) {
    return "begins a count, and is no host; remove this line";
  }
  return "";
}

Result<HostsFile::Host, std::string> host_in_row(const HostCells& cells, const HostsLayout& layout,
                                                 const std::vector<HostsFile::Host>& above) {
  if (layout.header.empty() && cells.size() > 2) {
    return std::string(
        "this line has more than a host and a zone; write one host on each line, or add a header "
        "that names the columns host and zone");
  }
  if (!layout.header.empty() && cells.size() > layout.header.size()) {
    return formatted("this line has more columns than the header in line {}", layout.header_line);
  }
  const auto cell = [&cells](std::size_t column) {
    return column < cells.size() ? cells[column] : std::string();
  };
  HostsFile::Host host{cell(layout.host_column), cell(layout.zone_column.value_or(cells.size()))};
  if (const std::string why = why_no_host(cells, host, above); !why.empty()) {
    return shown_cell(host.id) + " " + why;
  }
  Result<void> good = session::check_part("the host's name", host.id);
  if (good && !host.zone.empty()) good = session::check_part("the zone", host.zone);
  if (!good) return good.error().message;
  if (!is_utf8(host.id) || !is_utf8(host.zone)) {
    return std::string("this line is not UTF-8; save the file as CSV in UTF-8");
  }
  const auto is_inside = [&host](const InvisibleCharacter& each) {
    return host.id.contains(each.bytes);
  };
  if (host.id.find_first_of(",;\"'|=*[]{}#") != std::string::npos || host.id.starts_with('-') ||
      std::ranges::any_of(kInvisibleCharacters, is_inside)) {
    return shown_cell(host.id) + " is not the name of one host";
  }
  return host;
}

// A heading is a plain word. So the first line stands out as a header if it has only such words,
// no other host has its zone, and the names of all other hosts have a digit or a dot.
bool may_begin_with_header(const std::vector<HostsFile::Host>& hosts) {
  const auto is_word = [](const std::string& text) {
    return text.find_first_of("0123456789.") == std::string::npos;
  };
  const HostsFile::Host& first = hosts.front();
  return !first.zone.empty() && is_word(first.id) && is_word(first.zone) &&
         std::ranges::none_of(std::span(hosts).subspan(1), [&](const HostsFile::Host& host) {
           return is_word(host.id) || host.zone == first.zone;
         });
}

// Whether two names differ only in their digits, like web1 and web12.
bool are_numbered_alike(std::string one, std::string other) {
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  std::erase_if(one, is_digit);
  std::erase_if(other, is_digit);
  return one == other;
}

// Without a header, a second column might also hold more hosts, or their addresses.
Result<void> check_unnamed_zones(HostsFile& file, const std::vector<std::size_t>& lines) {
  // "az" might also be the name of a zone.
  for (const std::string& cell : {file.hosts.front().id, file.hosts.front().zone}) {
    if (cell.size() > 2 && is_one_of(cell, kZoneHeadings)) {
      return wrong_hosts_line(lines.front(), "this line is a header, but no column is named host");
    }
  }
  std::set<std::string_view> ids;
  for (const HostsFile::Host& host : file.hosts) ids.insert(host.id);
  std::optional<std::size_t> doubtful;  // the first host whose zone looks like another host
  for (std::size_t i = 0; i < file.hosts.size(); ++i) {
    const std::string& zone = file.hosts[i].zone;
    if (zone.empty()) continue;
    const auto is_address = [](const std::string& text) {
      return std::ranges::count(text, '.') == 3 &&
             text.find_first_not_of("0123456789.") == std::string::npos;
    };
    if (ids.size() == 1 || ids.contains(zone) || is_address(zone) || is_address(file.hosts[i].id)) {
      return wrong_hosts_line(lines[i], shown_cell(zone) +
                                            " may be a zone or a host; write one host on each "
                                            "line, or add the header host,zone");
    }
    if (!doubtful && are_numbered_alike(zone, file.hosts[i].id)) doubtful = i;
  }
  const HostsFile::Host& first = file.hosts.front();
  if (doubtful) {
    file.warnings.push_back(at_hosts_line(
        lines[*doubtful],
        shown_cell(file.hosts[*doubtful].zone) + " looks like a host, but is read as a zone"));
  } else if (may_begin_with_header(file.hosts) &&
             (is_one_of(first.zone, kHostHeadings) || is_one_of(first.zone, kVagueHostHeadings))) {
    return wrong_hosts_line(lines.front(), "this line looks like a title; begin it with #");
  } else if (may_begin_with_header(file.hosts)) {
    file.warnings.push_back(at_hosts_line(
        lines.front(), shown_cell(file.hosts.front().id) +
                           " is read as a host; if this line is a header, change it to host,zone"));
  }
  return {};
}

// A column such as "site" may be no zone at all, and the hosts may name their own with --zone.
void warn_of_hosts_header(const HostsLayout& layout, HostsFile& file) {
  if (layout.header.size() > 1 && !layout.zone_column) {
    std::string text = "no column is named zone, so the hosts have no zones";
    if (const auto vague = columns_headed(layout.header, kVagueZoneHeadings); !vague.empty()) {
      text += "; for --zone-limit to count " + shown_cell(layout.header[vague[0]]) +
              ", rename that column to zone";
    }
    file.doubt_about_zones =
        at_hosts_line(layout.header_line,
                      text + "; if the hosts give their own --zone, add an empty column zone");
  } else if (layout.header.size() == 1 && columns_headed(layout.header, kHostHeadings).empty()) {
    file.warnings.push_back(at_hosts_line(
        layout.header_line, shown_cell(layout.header[0]) + " is read as a header, not as a host"));
  }
}

// If blanks separate the columns, an empty cell leaves no trace, and the cells after it move left.
// The last cell has not moved if it stands right below its heading.
bool may_have_shifted(std::string_view row, const HostCells& cells, const HostsLayout& layout) {
  return layout.separators == kListSeparators && layout.zone_column && cells.size() > 1 &&
         cells.size() <= *layout.zone_column &&
         row.rfind(cells.back()) != layout.header_text.find(layout.header[cells.size() - 1]);
}

// Returns a warning for an odd host name, or "". It is no error, because --id takes any text.
std::string doubt_about_name(const HostsFile::Host& host, bool is_first_line) {
  const std::string id = lower_cased(host.id);
  const bool is_ipv6 = std::ranges::count(id, ':') > 1 &&
                       id.find_first_not_of("0123456789abcdef:.") == std::string::npos;
  const bool is_name =
      id.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789._-") == std::string::npos &&
      !id.starts_with('.') && !id.contains("..");
  if (!is_name && !is_ipv6) return "cannot be a host name";
  const bool is_heading =
      is_first_line && host.zone.empty() && id.find_first_of("0123456789") == std::string::npos &&
      (id.ends_with("name") || id.ends_with("names") || id.ends_with("address") ||
       id.ends_with("_id") || host.id.ends_with("Id") || id == "computer" || id == "instance");
  return is_heading || host.zone.ends_with(':') ? "looks like a heading" : "";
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
  HostsFile file;
  const Result<HostsLayout> layout = take_hosts_header(text, file.warnings);
  if (!layout) return layout.error();
  warn_of_hosts_header(*layout, file);

  int doubts = 0;
  int repeats = 0;
  ZoneColumn zone_column{.has_heading = !layout->header.empty()};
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
    if (cells->empty() || *cells == layout->header) continue;
    if (layout->header.empty()) warn_of_variables(drop_inventory_variables(*cells), line, file);
    if (may_have_shifted(row, *cells, *layout) && file.doubt_about_zones.empty()) {
      file.doubt_about_zones = at_hosts_line(
          line,
          "this line has fewer columns than the header, so its zone is unclear; separate "
          "the columns with commas");
    }
    Result<HostsFile::Host, std::string> host = host_in_row(*cells, *layout, file.hosts);
    if (!host) return wrong_hosts_line(line, host.error());
    if (host->zone.empty() && row.find_first_of(",;\t") == std::string_view::npos) {
      zone_column.lacks_cells = true;
    }
    const std::string doubt = doubt_about_name(*host, file.hosts.empty() && layout->header.empty());
    if (!doubt.empty() && doubts++ < kWarningsOfAKindMax) {
      file.warnings.push_back(
          at_hosts_line(line, formatted("{} {}, but the rollout will wait for a host with that id",
                                        shown_cell(host->id), doubt)));
    }
    const auto [place, is_new] = places.emplace(lower_cased(host->id), file.hosts.size());
    if (is_new) {
      file.hosts.push_back(*std::move(host));
      lines.push_back(line);
      continue;
    }
    const HostsFile::Host& first = file.hosts[place->second];
    const std::string again =
        formatted("{} is also in line {}", shown_cell(host->id), lines[place->second]);
    if (first.id != host->id) return wrong_hosts_line(line, again + ", with other capitals");
    if (first.zone != host->zone) return wrong_hosts_line(line, again + ", with another zone");
    if (repeats++ < kWarningsOfAKindMax)
      file.warnings.push_back(at_hosts_line(line, again + ", and counts once"));
  }
  if (file.hosts.empty()) return Error{Errc::invalid_argument, "the file lists no host"};
  if (layout->header.empty()) {
    if (Result<void> clear = check_unnamed_zones(file, lines); !clear) return clear.error();
  }
  check_zones(file, lines, zone_column);
  return file;
}

}  // namespace conclave::cli
