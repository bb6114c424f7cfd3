#include "conclave/cli/status/status_text.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "conclave/cli/format/text.h"
#include "conclave/cli/turns/queue_text.h"

namespace conclave::cli {
namespace {

using console::Finding;
using console::Knowledge;
using console::MemberState;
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

std::string if_any(std::int64_t count, const char* what) {
  return count == 0 ? "" : ", " + std::to_string(count) + " " + what;
}

std::string row_text(const MemberState& member, std::int64_t /*now_ms*/) {
  std::string text(name_of(member.role));
  if (member.role >= MemberState::Role::unreachable) return text + ", " + member.address;
  text += ", " + human_size(static_cast<std::uint64_t>(member.size_bytes));
  if (member.quota_bytes > 0) {
    text += " of " + human_size(static_cast<std::uint64_t>(member.quota_bytes));
  }
  return text + if_any(static_cast<std::int64_t>(member.lag), "behind") + ", " + member.address;
}

std::string row_text(const QueueState& lock, std::int64_t now_ms) {
  const Contender& first = lock.contenders.front();
  const auto holders = std::ranges::count(lock.contenders, true, &Contender::holds);
  return "held by " + contender_text(first) +
         for_how_long(first.info ? first.info->since_ms : 0, now_ms) +
         if_any(holders - 1, "more reading") +
         if_any(std::ssize(lock.contenders) - holders, "waiting");
}

std::string row_text(const console::ElectionRecord& election, std::int64_t now_ms) {
  if (!election.has_leader()) return "no leader";
  const Contender& leader = election.status.candidates.front().contender;
  return "led by " + name_text(leader.value) +
         for_how_long(leader.age ? election.terms.back().began_ms : 0, now_ms) +
         if_any(std::ssize(election.status.candidates) - 1, "standing by") +
         if_any(std::ssize(election.status.aside), "not standing");
}

std::string row_text(const SemaphoreState& semaphore, std::int64_t /*now_ms*/) {
  return std::to_string(semaphore.used()) + " of " +
         std::to_string(semaphore.limit.total_weight()) + " taken" +
         if_any(std::ssize(semaphore.queue), "waiting") + (semaphore.frozen ? ", frozen" : "");
}

std::string row_text(const console::RolloutRecord& rollout, std::int64_t /*now_ms*/) {
  const RolloutState& state = rollout.state;
  std::string text = "standing";
  if (!state.plan.is_standing()) {
    text = name_text(state.plan.version) + ": " + std::to_string(state.done) +
           (state.plan.fleet > 0 ? " of " + std::to_string(state.plan.fleet) : "") + " done";
  }
  text += if_any(state.running, "running") + if_any(state.waiting, "waiting") +
          if_any(state.failed, "failed") + if_any(state.skipped, "skipped");
  if (state.outcome == RolloutState::Outcome::succeeded || state.obstacles.empty()) return text;
  const std::string& why = state.obstacles.front().text;
  return text + "; " + why.substr(0, why.find(": "));
}

std::string row_text(const console::JobRecord& job, std::int64_t now_ms) {
  const JobRun& run = job.runs.front();
  const std::string where = " on " + name_text(run.info.host);
  if (run.state == JobRun::State::running) {
    return "running" + where + for_how_long(run.info.since_ms, now_ms);
  }
  const char* const end = run.state == JobRun::State::succeeded ? "succeeded"
                          : run.state == JobRun::State::failed  ? "failed"
                                                                : "died";
  return end + where + for_how_long(run.info.since_ms + run.duration.count(), now_ms) + " ago";
}

std::string row_text(const console::ServiceRecord& service, std::int64_t /*now_ms*/) {
  if (service.view->instances().empty()) return "no instance";
  return std::to_string(service.view->available().size()) + " of " +
         std::to_string(service.view->instances().size()) + " up";
}

StatusPart cluster_part(const Knowledge& known, std::int64_t now_ms) {
  const auto& members = known.keeper.situation().cluster.members;
  const bool is_ill = std::ranges::any_of(known.keeper.findings(), [](const Finding& one) {
    return one.is_problem && one.section == Section::cluster;
  });
  StatusPart part{is_ill ? "Cluster: NOT HEALTHY" : "Cluster: healthy"};
  if (known.trouble) {
    part.heading = "Cluster: NOT AVAILABLE";
    if (known.is_loaded) {
      part.heading += for_how_long(known.trouble_since_ms, now_ms) + "; this is its last state";
    }
  } else if (!known.rights.reads_everything()) {
    part.heading += "; this user may read only some keys";
  }
  part.rows.reserve(members.size());
  for (const MemberState& one : members) part.rows.emplace_back(one.name, row_text(one, now_ms));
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

template <class Items>
void add_section_part(std::vector<StatusPart>& parts, const Knowledge& known, Section section,
                      const Items& items, std::int64_t now_ms) {
  std::set<std::string_view> troubled;
  for (const Finding& finding : known.keeper.findings()) {
    if (finding.is_problem && finding.section == section) troubled.insert(finding.name);
  }
  StatusPart part{std::string(name_of(section)) + ": " +
                  (items.empty() ? "none" : std::to_string(items.size()))};
  part.heading.front() = static_cast<char>(part.heading.front() - 'a' + 'A');
  part.rows.reserve(items.size());
  for (const auto& [name, item] : items) part.rows.emplace_back(name, row_text(item, now_ms));
  std::ranges::stable_partition(part.rows,
                                [&](const auto& row) { return troubled.contains(row.first); });
  parts.push_back(std::move(part));
}

// Gives out the lines in turns, two at a time to the members and the findings.
void share_lines(std::vector<StatusPart>& parts, std::size_t lines) {
  std::size_t used = parts.size();
  for (bool gave = true; gave;) {
    gave = false;
    for (std::size_t turn = 0; turn < parts.size() + 2; ++turn) {
      StatusPart& part = parts[turn % parts.size()];
      if (part.shown == part.rows.size() || (lines != 0 && used >= lines && part.shown > 0))
        continue;
      ++part.shown;
      ++used;
      gave = true;
    }
  }
}

std::size_t columns_of(std::string_view text) {
  return static_cast<std::size_t>(
      std::ranges::count_if(text, [](char byte) { return (byte & 0xc0) != 0x80; }));
}

}  // namespace

std::string status_text(const Knowledge& known, std::int64_t now_ms, std::size_t lines) {
  const console::Situation& now = known.keeper.situation();
  std::vector<StatusPart> parts{cluster_part(known, now_ms)};
  if (known.is_loaded) {
    parts.push_back(attention_part(known.keeper.findings(), now_ms));
    add_section_part(parts, known, Section::locks, now.locks, now_ms);
    add_section_part(parts, known, Section::elections, now.elections, now_ms);
    add_section_part(parts, known, Section::semaphores, now.semaphores, now_ms);
    add_section_part(parts, known, Section::rollouts, now.rollouts, now_ms);
    add_section_part(parts, known, Section::jobs, now.jobs, now_ms);
    add_section_part(parts, known, Section::services, now.services, now_ms);
  }
  share_lines(parts, lines);
  std::size_t width = 0;
  for (StatusPart& part : parts) {
    if (part.shown < part.rows.size()) {
      part.heading += " (" + std::to_string(part.rows.size() - part.shown) + " more with --all)";
    }
    part.rows.resize(part.shown);
    for (auto& [name, text] : part.rows) {
      name = name_text(name);
      if (columns_of(name) <= kNameColumnMax) width = std::max(width, columns_of(name));
    }
  }
  std::string out;
  for (const StatusPart& part : parts) {
    out.append(part.heading).push_back('\n');
    for (const auto& [name, text] : part.rows) {
      out.append("  ").append(name).append(2 + width - std::min(width, columns_of(name)), ' ');
      out.append(printable(text)).push_back('\n');
    }
  }
  return out;
}

}  // namespace conclave::cli
