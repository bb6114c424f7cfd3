#include "conclave/cli/election/election_text.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include <absl/strings/ascii.h>

#include "conclave/base/text/format.h"
#include "conclave/base/text/split.h"
#include "conclave/cli/format/table.h"
#include "conclave/cli/format/text.h"
#include "conclave/cli/turns/queue_text.h"
#include "conclave/failover/summary.h"
#include "conclave/runner/policies/once_text.h"

namespace conclave::cli {
namespace {

std::string candidate_details(const ElectionStatus& status, const CandidateStatus& candidate) {
  const std::optional<HolderInfo>& info = candidate.contender.info;
  if (!candidate.takes_part || !info) return {};
  const std::string condition = printable(condition_text(status, candidate));
  return "  " + process_text(*info) + "  priority " +
         (candidate.priority ? std::to_string(*candidate.priority) : "last") +
         (candidate.priority && candidate.is_position_stale ? " (last known)" : "") +
         (condition.empty() ? "" : "  " + condition);
}

Json candidate_json(const CandidateStatus& candidate) {
  const Contender& contender = candidate.contender;
  Json out = Json::object().add("position", contender.position).add("key", contender.key);
  out.add("fence", contender.fence.revision).add("lease", lease_text(contender.lease));
  out.add("value", contender.value);
  if (contender.info) {
    out.add("host", contender.info->host).add("pid", contender.info->pid);
    out.add("label", contender.info->label);
  }
  if (contender.age) out.add("age_ms", contender.age->count());
  if (contender.broken) out.add("broken", true);
  if (candidate.priority) out.add("priority", *candidate.priority);
  if (!candidate.hindrance.empty()) out.add("hindrance", candidate.hindrance);
  if (!candidate.reason.empty()) out.add("reason", candidate.reason);
  if (!candidate.waiting.empty()) out.add("waiting", candidate.waiting);
  if (!candidate.warnings.empty()) out.add("warnings", Json::array(candidate.warnings));
  if (!candidate.check_error.empty()) out.add("check_error", candidate.check_error);
  if (!candidate.hook_error.empty()) out.add("hook_error", candidate.hook_error);
  if (candidate.cannot_reach_leader) out.add("leader_unreachable", true);
  if (!candidate.remembered) return out;
  // The field "position" already means the place in the queue, hence "last_position".
  if (candidate.position) out.add("last_position", *candidate.position);
  if (candidate.lag) out.add("lag", *candidate.lag);
  if (candidate.is_position_stale) out.add("position_stale", true);
  if (candidate.replay_lag != 0) out.add("replay_lag", candidate.replay_lag);
  if (candidate.max_lag) out.add("max_lag", *candidate.max_lag);
  out.add("in_sync", candidate.in_sync).add("follow_runs", candidate.follow_runs);
  out.add("follow_fails", candidate.follow_fails).add("never_leads", candidate.never_leads);
  return std::move(out).add("last_leader", candidate.is_last_leader);
}

Json term_json(const TermRecord& term) {
  const bool has_ended = term.ended_ms != 0;
  Json out = Json::object().add("leader", term.leader).add("host", term.host);
  out.add("fence", term.fence.revision).add("began_ms", term.began_ms);
  out.add("ended_ms", has_ended ? Json(term.ended_ms) : Json());
  out.add("reason", has_ended ? Json(term.reason) : Json());
  out.add("promoted", term.promoted).add("demoted", term.demoted);
  return std::move(out).add("position", term.position ? Json(*term.position) : Json());
}

std::vector<std::string> term_cells(const TermRecord& term) {
  const bool has_ended = term.ended_ms != 0;
  return {std::to_string(term.fence.revision),
          name_text(term.leader),
          term.host.empty() ? "-" : name_text(term.host),
          runner::time_text(term.began_ms),
          has_ended ? runner::time_text(term.ended_ms) : "-",
          has_ended ? printable(term.reason) : "-",
          !has_ended     ? "-"
          : term.demoted ? "yes"
                         : "unknown",
          term.position ? std::to_string(*term.position) : "-"};
}

std::string closing_remarks(const ElectionStatus& status) {
  std::string text;
  if (status.pause) text += "The election is paused.\n";
  if (status.leader_acts && status.unreplicated_on) {
    text += "There is no failover: " + printable(unreplicated_text(status)) + ".\n";
    text += "Only a replica that is known to have every write could take over.\n";
  }
  if (const std::optional<FailsafeStatus>& failsafe = status.failsafe) {
    text += failsafe->is_on ? "The failsafe mode is on" : "The failsafe mode is off";
    text += (failsafe->obstacle.empty() ? "" : ": " + printable(failsafe->obstacle)) + ".\n";
  }
  if (!status.leader_acts && std::ranges::any_of(status.aside, is_held)) {
    text += "Nobody leads: " + printable(vacancy_text(status)) + ".\n";
  }
  return text;
}

// Returns the cells ROLE and STATE.
std::pair<const char*, const char*> role_and_state(const ElectionStatus& status,
                                                   const CandidateStatus& one) {
  const election::Reason reason = election::stored_reason(one.reason, one.hindrance);
  const bool is_first = one.contender.position == 1;
  const bool leads = is_first && status.leader_acts;
  const bool follows = one.must_follow && !is_first && status.leader_acts;
  const char* role = leads ? "leader" : follows ? "follower" : "candidate";
  const bool is_kept = status.pause && status.pause->leader && one.is_last_leader;
  if (reason == election::Reason::not_running) return {is_kept ? "leader" : "-", "absent"};
  if (reason == election::Reason::demotion_fails) return {role, "cannot demote"};
  if (one.follow_fails) return {role, "cannot follow"};
  if (one.follow_runs) return {role, "joining"};
  if (reason == election::Reason::unhealthy) return {role, "unhealthy"};
  if (std::ranges::contains(one.facts, "state stopped")) return {role, "stopped"};
  if (!follows) return {role, leads ? "running" : is_first ? "elected" : "waiting"};
  if (one.cannot_reach_leader) return {role, "disconnected"};
  return {role, one.in_sync ? "following" : "out of sync"};
}

std::string lag_cell(const CandidateStatus& one, std::string unit) {
  if (!one.lag || one.is_position_stale) return "unknown";
  auto lag = static_cast<std::uint64_t>(*one.lag) + static_cast<std::uint64_t>(one.replay_lag);
  if (unit != "bytes") return formatted("{}{}{}", lag, unit.empty() ? "" : " ", printable(unit));
  for (const char* larger : {"kB", "MB", "GB", "TB"}) {
    if (lag < 10 * 1024) break;
    lag = (lag + 512) / 1024;
    unit = larger;
  }
  return formatted("{} {}", lag, unit);
}

std::string fact_cell(const CandidateStatus& one, const std::string& name) {
  for (std::string_view fact : one.facts) {
    if (take_until(fact, ' ') == name) return printable(std::string(fact));
  }
  return "-";
}

// Returns a line for each thing that keeps the candidate from working or from leading.
std::string trouble_lines(const CandidateStatus& one) {
  std::vector<std::string> texts{one.check_error.empty() ? one.hindrance : one.check_error,
                                 one.hook_error, one.waiting};
  texts.append_range(one.warnings);
  std::string lines;
  for (const std::string& text : texts) {
    if (!text.empty())
      lines += formatted("{}: {}\n", name_text(one.contender.value), printable(text));
  }
  return lines;
}

}  // namespace

std::string election_table(const ElectionStatus& status) {
  std::vector<CandidateStatus> all = status.candidates;
  // The key of a paused leader outlives its process, which is then listed as absent.
  if (status.pause && status.pause->leader && !status.pause->leader_runs)
    std::erase_if(all, [](const auto& one) { return one.contender.position == 1; });
  all.append_range(status.aside);
  all.append_range(status.absent);
  if (all.empty())
    return name_text(status.name) + " has no candidates.\n" + closing_remarks(status);
  // Sort by value, so that the rows keep their order after a failover.
  std::ranges::stable_sort(all, {}, [](const auto& one) { return one.contender.value; });
  std::set<std::string> facts;
  std::string unit;  // a stopped candidate, or one of an earlier release, reports none
  for (const CandidateStatus& one : all) {
    for (const std::string& fact : one.facts) facts.insert(fact.substr(0, fact.find(' ')));
    unit = std::max(unit, one.position_unit);
  }
  facts.erase("state");  // role_and_state() shows it
  const bool has_lag = std::ranges::any_of(all, [](const auto& one) { return !!one.position; });
  Rows rows = {{"ELECTION", "HOST", "VALUE", "ROLE", "STATE", has_lag ? "LAG" : ""}};
  for (const std::string& name : facts) rows[0].push_back(printable(absl::AsciiStrToUpper(name)));
  std::string troubles;
  for (const CandidateStatus& one : all) {
    const std::optional<HolderInfo>& info = one.contender.info;
    const auto [role, state] = role_and_state(status, one);
    const bool leads = one.contender.position == 1 && status.leader_acts;
    rows.push_back({name_text(status.name), info ? name_text(info->host) : "-",
                    name_text(one.contender.value), role, state,
                    !has_lag ? ""
                    : leads  ? "-"
                             : lag_cell(one, unit)});
    for (const std::string& name : facts) rows.back().push_back(fact_cell(one, name));
    troubles += trouble_lines(one);
  }
  return aligned(rows) + troubles + closing_remarks(status);
}

std::string election_text(const ElectionStatus& status) {
  QueueState queue{.revision = status.revision, .contenders = {}, .strays = status.strays};
  queue.contenders.reserve(status.candidates.size());
  for (const CandidateStatus& candidate : status.candidates) {
    Contender& contender = queue.contenders.emplace_back(candidate.contender);
    if (candidate.takes_part) contender.info.reset();
  }
  std::string text = queue_text(printable(status.name), queue);
  std::size_t end = text.find('\n');
  for (const CandidateStatus& candidate : status.candidates) {
    const std::string details = candidate_details(status, candidate);
    end = text.find('\n', end + 1);
    text.insert(end, details);
    end += details.size();
  }
  for (const auto& [state, group] :
       {std::pair("aside ", &status.aside), std::pair("absent", &status.absent)}) {
    for (const CandidateStatus& candidate : *group) {
      text.append("  -    ").append(state).append("   ").append(
          name_text(candidate.contender.value));
      text.append(candidate_details(status, candidate)).append("\n");
    }
  }
  return text + closing_remarks(status);
}

Json election_json(const ElectionStatus& status) {
  Json out = Json::object().add("name", status.name).add("revision", status.revision);
  out.add("contenders", Json::array(status.candidates, candidate_json));
  out.add("strays", Json::array(status.strays));
  out.add("aside", Json::array(status.aside, candidate_json));
  out.add("absent", Json::array(status.absent, candidate_json));
  out.add("paused", status.pause.has_value());
  if (status.failsafe) out.add("failsafe", status.failsafe->is_on);
  if (status.mark) out.add("leader_position", *status.mark);
  if (status.max_lag) out.add("max_lag", *status.max_lag);
  if (status.copies != 0) out.add("copies", status.copies);
  if (status.is_alone) out.add("alone", true);
  if (status.unreplicated_on) out.add("unreplicated_writes", true);
  return out;
}

std::string history_text(const std::vector<TermRecord>& terms) {
  Rows rows = {{"FENCE", "LEADER", "HOST", "BEGAN", "ENDED", "REASON", "DEMOTED", "POSITION"}};
  for (const TermRecord& term : terms) rows.push_back(term_cells(term));
  return aligned(rows);
}

Json history_json(const std::string& name, const std::vector<TermRecord>& terms) {
  return Json::object().add("name", name).add("terms", Json::array(terms, term_json));
}

}  // namespace conclave::cli
