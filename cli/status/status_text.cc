#include "conclave/cli/status/status_text.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/overloaded.h"
#include "conclave/cli/format/table.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/turns/queue_text.h"

namespace conclave::cli {
namespace {

using console::Finding;
using console::MemberState;
using console::Model;
using console::Section;

constexpr std::size_t kNameColumnMax = 28;

// A heading, and a name with a text in each row.
struct StatusPart {
  std::string heading;
  std::vector<std::pair<std::string, std::string>> rows{};
  std::size_t shown = 0;
};

std::string for_how_long(std::int64_t since_ms, std::int64_t now_ms) {
  return since_ms == 0 ? "" : ", " + age_text(std::chrono::milliseconds(now_ms - since_ms));
}

std::string if_any(std::int64_t count, std::string_view what) {
  return count == 0 ? "" : ", " + std::to_string(count) + " " + std::string(what);
}

std::string row_text(const MemberState& member) {
  std::string text(name_of(member.role));
  if (member.role >= MemberState::Role::unreachable) return text + ", " + member.address;
  text += ", " + human_size(static_cast<std::uint64_t>(member.size_bytes));
  if (member.quota_bytes > 0) {
    text += " of " + human_size(static_cast<std::uint64_t>(member.quota_bytes));
  }
  return text + if_any(static_cast<std::int64_t>(member.lag), "behind") + ", " + member.address;
}

std::string row_text(const summary::Summary& item, std::int64_t now_ms) {
  const Overloaded to_text{
      [](const std::string& text) { return text; },
      [](const summary::Name& name) { return name_text(name.text); },
      [](const summary::Count& count) { return if_any(count.number, count.what); },
      [](const Contender& contender) { return contender_text(contender); },
      [now_ms](const summary::Age& age) { return for_how_long(age.since_ms, now_ms); },
      [now_ms](const summary::Expiry& expiry) -> std::string {
        if (expiry.at_ms == 0) return "";
        return ", expires in " + age_text(std::chrono::milliseconds(expiry.at_ms - now_ms));
      }};
  std::string text;
  for (const summary::Phrase& phrase : item.line) text += std::visit(to_text, phrase);
  return text;
}

StatusPart cluster_part(const Model& model, std::int64_t now_ms, bool has_prefixes) {
  const auto& members = model.cache.state().cluster.members;
  const bool is_unhealthy = std::ranges::any_of(model.cache.findings(), [](const Finding& one) {
    return one.is_problem && one.section == Section::cluster;
  });
  StatusPart part{is_unhealthy ? "Cluster: NOT HEALTHY" : "Cluster: healthy"};
  if (model.error()) {
    part.heading = "Cluster: NOT AVAILABLE";
    if (model.is_loaded) {
      part.heading +=
          for_how_long(model.cache.state().error_since_ms, now_ms) + "; this is its last state";
    }
  } else if (has_prefixes) {
    part.heading += "; only the keys of --prefixes are read";
  } else if (!model.rights.reads_everything()) {
    part.heading += "; this user may read only some keys";
  }
  part.rows.reserve(members.size());
  for (const MemberState& one : members) part.rows.emplace_back(one.name, row_text(one));
  return part;
}

StatusPart attention_part(const std::vector<Finding>& findings, std::int64_t now_ms) {
  const auto problems = std::ranges::count(findings, true, &Finding::is_problem);
  StatusPart part{problems == 0 ? "Nothing needs attention"
                                : "Needs attention: " + std::to_string(problems)};
  part.rows.reserve(findings.size());
  for (const Finding& finding : findings) {
    std::string name(name_of(finding.section));
    if (!finding.name.empty()) {
      name = finding.section == Section::cluster ? "member" : name.substr(0, name.size() - 1);
      name.append(" ").append(finding.name);
    }
    part.rows.emplace_back((finding.is_problem ? "! " : "  ") + name,
                           finding.text + for_how_long(finding.since_ms, now_ms));
  }
  return part;
}

StatusPart section_part(const console::Items& items, Section section, std::int64_t now_ms) {
  StatusPart part{std::string(name_of(section)) + ": " +
                  (items.empty() ? "none" : std::to_string(items.size()))};
  part.heading.front() = static_cast<char>(part.heading.front() - 'a' + 'A');
  part.rows.reserve(items.size());
  for (const bool with_problem : {true, false}) {
    for (const auto& [name, item] : items) {
      if (std::ranges::any_of(item.findings, &summary::Finding::is_problem) != with_problem)
        continue;
      part.rows.emplace_back(name, row_text(item, now_ms));
    }
  }
  return part;
}

// The problems, which are the first rows of the second part, get their lines before anything else.
// The rest is given out in turns, two at a time to the members and the notices.
void share_lines(std::vector<StatusPart>& parts, std::size_t problems, std::size_t lines) {
  constexpr std::size_t kLeastHeadings = 3;
  std::size_t used = 0;
  if (parts.size() > 1) {
    used = parts[1].shown =
        std::min(problems, std::max(lines, kLeastHeadings + 1) - kLeastHeadings);
    if (used + parts.size() > lines) {
      parts.erase(parts.begin() + 2, parts.end());
      parts.push_back({"Locks, services and the rest are shown with --all"});
    }
  }
  used += parts.size();
  for (bool gave = true; gave;) {
    gave = false;
    for (std::size_t turn = 0; turn < parts.size() + 2 && used < lines; ++turn) {
      StatusPart& part = parts[turn % parts.size()];
      if (part.shown == part.rows.size()) continue;
      ++part.shown;
      ++used;
      gave = true;
    }
  }
}

}  // namespace

std::string status_text(const Model& model, std::int64_t now_ms, std::size_t lines,
                        bool has_prefixes) {
  const console::StoreState& now = model.cache.state();
  std::vector<StatusPart> parts{cluster_part(model, now_ms, has_prefixes)};
  if (model.is_loaded) {
    parts.push_back(attention_part(model.cache.findings(), now_ms));
    for (const console::RecipeSection& each : console::kRecipes) {
      parts.push_back(section_part(now[each.section], each.section, now_ms));
    }
  }
  share_lines(parts, static_cast<std::size_t>(model.cache.problems()),
              lines == 0 ? SIZE_MAX : lines);
  std::size_t width = 0;
  for (StatusPart& part : parts) {
    if (part.shown < part.rows.size()) {
      part.heading += " (" + std::to_string(part.rows.size() - part.shown) + " more with --all)";
    }
    part.rows.resize(part.shown);
    for (auto& [name, text] : part.rows) {
      name = name_text(name);
      if (width_of(name) <= kNameColumnMax) width = std::max(width, width_of(name));
    }
  }
  std::string out;
  for (const StatusPart& part : parts) {
    out.append(part.heading).push_back('\n');
    for (const auto& [name, text] : part.rows) {
      out.append("  ").append(name).append(2 + width - std::min(width, width_of(name)), ' ');
      out.append(printable(text)).push_back('\n');
    }
  }
  return out;
}

}  // namespace conclave::cli
