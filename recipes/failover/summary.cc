#include "conclave/failover/summary.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/failover/rules/demotion.h"
#include "conclave/failover/rules/eligibility.h"

namespace conclave {
namespace {

using CandidateList = std::vector<const CandidateStatus*>;

template <class Predicate>
CandidateList running_with(const ElectionStatus& status, Predicate holds) {
  CandidateList found;
  for (const auto* group : {&status.candidates, &status.aside}) {
    for (const CandidateStatus& candidate : *group) {
      if (std::invoke(holds, candidate)) found.push_back(&candidate);
    }
  }
  return found;
}

election::Reason reason_of(const CandidateStatus& candidate) {
  return election::stored_reason(candidate.reason, candidate.hindrance);
}

bool is_acting(const ElectionStatus& status, const CandidateStatus& candidate) {
  return status.leader_acts && candidate.contender.position == 1;
}

bool is_bystander(const CandidateStatus& candidate) {
  return reason_of(candidate) == election::Reason::no_service;
}

bool is_stray_lock(const CandidateStatus& candidate) {
  return !candidate.takes_part &&
         election::is_lock_key(candidate.contender.key, candidate.contender.value);
}

std::string stray_lock_text(const Contender& lock) {
  return "the lock " + lock.key +
         (lock.info ? formatted(" of {}:{}", lock.info->host, lock.info->pid) : "");
}

// A candidate that is unhealthy publishes that reason, even if it has --never-lead.
bool is_barred(const CandidateStatus& candidate) {
  return candidate.never_leads || election::is_bar(reason_of(candidate));
}

bool is_awaited(const ElectionStatus& status) {
  return std::ranges::any_of(status.absent,
                             [](const auto& one) { return one.max_lag || one.copies != 0; });
}

std::string subject_and(const CandidateList& all, const char* of_one, const char* of_many) {
  return summary::first_and_more(all.front()->contender.value, std::ssize(all), of_one, of_many);
}

void add_subjects(summary::Summary& out, const CandidateList& all) {
  for (const CandidateStatus* one : all) out.add_subject(one->contender.value);
}

// Adds these candidates' faults to a finding, so that a silenced finding cannot hide a new fault.
void add_troubles(summary::Summary& out, const CandidateList& all) {
  using enum election::Reason;
  for (const CandidateStatus* one : all) {
    const election::Reason reason = reason_of(*one);
    const std::string& value = one->contender.value;
    if (reason == unhealthy) out.add_subject("the failing check of " + value);
    if (reason == demotion_fails || reason == cannot_demote)
      out.add_subject("the demotion of " + value);
    if (reason == may_lack_writes || one->has_lost_data) out.add_subject("the data of " + value);
    if (reason == behind || reason == disputed || !one->in_sync)
      out.add_origin("the replication of " + value);
  }
}

// For example: "b:1 (300 behind, out of sync)".
std::string described(const ElectionStatus& status, const CandidateStatus& candidate) {
  return formatted("{} ({})", candidate.contender.value, condition_text(status, candidate));
}

// Returns the leader's value, or VALUE@HOST if a candidate on another host has the same value.
std::string leader_name(const ElectionStatus& status) {
  const Contender& leader = status.candidates.front().contender;
  const CandidateList namesakes = running_with(status, [&](const CandidateStatus& one) {
    const Contender& other = one.contender;
    return other.value == leader.value && other.info && leader.info &&
           other.info->host != leader.info->host;
  });
  return namesakes.empty() ? leader.value : leader.value + "@" + leader.info.value().host;
}

std::int64_t successor_lag(const ElectionStatus& status) {
  std::optional<std::int64_t> least;
  for (const CandidateStatus* one : running_with(status, &CandidateStatus::lag)) {
    if (is_barred(*one) || is_acting(status, *one)) continue;
    if (!least || one->lag < least) least = one->lag;
  }
  return least.value_or(0);
}

std::string cause_of(const ElectionStatus& status, const CandidateStatus& candidate) {
  // Without a leader, omit the follow hook's error, which is about a leader that is gone.
  if (!status.leader_acts && candidate.hook_error.starts_with("on-follower"))
    return candidate.check_error;
  if (candidate.hook_error.empty() || candidate.check_error.empty()) {
    return candidate.hook_error + candidate.check_error;
  }
  return candidate.hook_error + "; " + candidate.check_error;
}

// Lists why each candidate cannot lead, for example "; b:1: on-leader: the disk is full".
std::string causes_text(const ElectionStatus& status) {
  std::string text;
  for (const CandidateStatus* one : running_with(status, &CandidateStatus::takes_part)) {
    const bool cannot_demote = reason_of(*one) == election::Reason::cannot_demote;
    const std::string cause = cannot_demote ? one->hindrance : cause_of(status, *one);
    if (!cause.empty()) text += formatted("; {}: {}", one->contender.value, cause);
  }
  return text;
}

// Whether the running candidates may yet choose a leader by themselves. While they may, do not
// advise the operator to use --force, which loses data.
bool may_choose_leader(const ElectionStatus& status) {
  using enum election::Reason;
  return std::ranges::any_of(status.aside, [](const CandidateStatus& one) {
    const election::Reason reason = reason_of(one);
    return reason == detaching || reason == no_position || reason == demotes_leftover ||
           reason == priority_unknown || one.waits_for_better;
  });
}

// A hook may tag a warning, as in "[disk_full]". The tag is stable, unlike the text.
std::string warning_name(const std::string& text) {
  for (auto open = text.find('['); open != std::string::npos; open = text.find('[', open + 1)) {
    const std::size_t end = text.find_first_not_of("abcdefghijklmnopqrstuvwxyz_", open + 1);
    if (end != std::string::npos && end > open + 1 && text[end] == ']')
      return "the warning " + text.substr(open, end + 1 - open);
  }
  return "a warning";
}

void add_hook_findings(summary::Summary& out, const ElectionStatus& status) {
  std::vector<std::string> warnings;
  std::vector<std::string> subjects;
  for (const CandidateStatus* one : running_with(status, &CandidateStatus::takes_part)) {
    // Hooks send a note as a warning with this prefix, because candidates reject unknown line
    // types.
    constexpr std::string_view kNoteMark = "note: ";
    std::vector<std::string> own;
    for (const std::string& text : one->warnings) {
      if (text.starts_with(kNoteMark)) {
        out.notice("hook_note", formatted("has a note from {}: {}", one->contender.value,
                                          text.substr(kNoteMark.size())));
      } else {
        own.push_back(text);
      }
    }
    if (!own.empty()) warnings.push_back(one->contender.value + ": " + joined(own, "; "));
    for (const std::string& text : own)
      subjects.push_back(warning_name(text) + " of " + one->contender.value);
  }
  if (!warnings.empty()) {
    out.problem("hook_warning", "has a warning from " + joined(warnings, "; and from "));
    out.findings.back().subjects = std::move(subjects);
  }
  const CandidateList cut_off = running_with(status, &CandidateStatus::cannot_reach_leader);
  if (status.leader_acts && !cut_off.empty()) {
    out.problem("leader_unreachable",
                "has a leader that is out of reach: " + subject_and(cut_off, "cannot", "cannot") +
                    " connect to " + status.candidates.front().contender.value);
    add_subjects(out, cut_off);
    out.add_origin("the leader " + status.candidates.front().contender.value);
  }
}

// Reports standby candidates that are not ready, since one more failure would cause an outage.
// While failover is paused this is only a notice, as the operator may have stopped them on purpose.
void add_standby_findings(summary::Summary& out, const ElectionStatus& status) {
  if (!status.leader_acts) return;
  const auto add = [&](bool is_problem, const char* kind, const std::string& text) {
    out.findings.push_back({is_problem && !status.pause, kind, text});
  };
  CandidateList absent;
  for (const CandidateStatus& one : status.absent) absent.push_back(&one);
  if (!absent.empty()) {
    // An absent candidate is a problem only if it has data. Other candidates, such as containers,
    // often come back under a new name.
    CandidateList with_data = absent;
    std::erase_if(with_data, [](const auto* one) { return !one->position && !one->max_lag; });
    add(!with_data.empty(), "absent",
        "lacks a candidate: " + subject_and(absent, "is", "are") +
            " not running; use --forget for one that is gone for good");
    add_subjects(out, with_data);
  }
  const CandidateList unfit = running_with(status, [&status](const CandidateStatus& one) {
    using enum election::Reason;
    const election::Reason reason = reason_of(one);
    return !is_acting(status, one) && !one.follow_fails &&
           (reason == unhealthy || reason == demotion_fails || reason == cannot_demote ||
            !one.in_sync);
  });
  if (!unfit.empty()) {
    const std::string others = unfit.size() > 1 ? formatted(" and {} more", unfit.size() - 1) : "";
    add(true, "unfit",
        "has a candidate that is not ready: " + described(status, *unfit.front()) + others);
    add_subjects(out, unfit);
    add_troubles(out, unfit);
  }
  if (const CandidateList all = running_with(status, is_bystander); !all.empty()) {
    add(false, "no_service",
        "ignores a candidate: " + subject_and(all, "has", "have") +
            " neither hooks nor a position");
  }
  if (const CandidateList slow = running_with(status, &CandidateStatus::replay_lag);
      !slow.empty()) {
    add(false, "slow_replay",
        "has a candidate that would be slow to take over: " + described(status, *slow.front()));
  }
}

// Reports a leader that has failed while failover is paused, since nothing else would reveal it.
void add_paused_leader_findings(summary::Summary& out, const ElectionStatus& status) {
  if (!status.pause || !status.pause->leader_runs || status.candidates.empty()) return;
  const CandidateStatus& leader = status.candidates.front();
  if (leader.has_lost_data) {
    out.problem("paused_leader_fails",
                "is paused, and its leader " + leader.contender.value + " has lost data");
    out.add_subject("the loss of data");
  } else if (reason_of(leader) == election::Reason::unhealthy) {
    out.problem("paused_leader_fails",
                "is paused, and the check of its leader " + leader.contender.value + " fails");
  }
  if (reason_of(leader) == election::Reason::unhealthy)
    out.add_origin("the failing check of " + leader.contender.value);
}

// Counts the leader and the healthy replicas that are in sync with it. A replica that is still
// switching to a new leader is left out, even if it could take over.
std::int64_t count_current_copies(const ElectionStatus& status) {
  return std::ssize(running_with(status, [&status](const CandidateStatus& one) {
    return is_acting(status, one) ||
           (one.position && one.in_sync && !one.follow_runs && !one.follow_fails &&
            reason_of(one) != election::Reason::unhealthy);
  }));
}

// Reports a leader whose writes wait for replicas that it does not have.
void add_waiting_writes_findings(summary::Summary& out, const ElectionStatus& status,
                                 const std::string& flag) {
  if (!status.leader_acts || status.is_alone) return;
  const std::string text = "may accept no write: it has " + flag + ", but ";
  const bool lacks_acknowledgers =
      !status.unreplicated_on && status.acknowledgers && *status.acknowledgers + 1 < status.copies;
  if (const std::int64_t current = count_current_copies(status); current < status.copies) {
    const CandidateList joining = running_with(
        status, [](const CandidateStatus& one) { return one.follow_runs && !one.follow_fails; });
    const bool can_wait = current + std::ssize(joining) >= status.copies;
    out.problem("too_few_copies", formatted("{}only {}{} current; {}", text, current,
                                            current == 1 ? " copy is" : " copies are",
                                            can_wait ? "wait for a replica to follow"
                                                     : "bring a replica back, or use --go-alone"));
    out.add_origin("the lack of copies", status.copies - current);
  } else if (lacks_acknowledgers) {
    out.problem("too_few_copies", formatted("{}only {} of its replicas can acknowledge writes; "
                                            "check which replicas the leader's service waits for",
                                            text, *status.acknowledgers));
    out.add_subject("the lack of acknowledgements");
  }
  if (lacks_acknowledgers)
    out.add_origin("the lack of acknowledgements", status.copies - 1 - *status.acknowledgers);
}

// After a crash, the lost leader and each replica with more data than the best candidate count as
// ahead (Holders::possibly_ahead_of()). Any replica with --never-lead might have more data. Which
// replica is ahead changes with every write, so this check uses only the flags.
void add_layout_findings(summary::Summary& out, const ElectionStatus& status,
                         const std::string& flag) {
  CandidateList barred = running_with(status, &CandidateStatus::takes_part);
  for (const CandidateStatus& one : status.absent) barred.push_back(&one);
  std::erase_if(barred, [](const auto* one) { return !one->never_leads || one->copies == 0; });
  if (barred.empty() || 1 + std::ssize(barred) < status.copies) return;
  std::ranges::sort(barred, {}, [](const auto* one) { return one->contender.value; });
  out.notice("never_lead_may_block",
             "may have no leader after a crash: " + subject_and(barred, "has", "have") +
                 " --never-lead and can get the last write first; " + flag +
                 " then waits for the former leader, or for --hand-over VALUE --force");
}

void add_copies_findings(summary::Summary& out, const ElectionStatus& status) {
  if (status.copies == 0) return;
  const std::string flag = formatted("--copies {}", status.copies);
  const CandidateList others = running_with(status, [&](const CandidateStatus& one) {
    // While failover is paused, the leader's key outlives its process. Skip a leader whose process
    // is down, because its --copies setting is unknown.
    const bool is_kept = status.pause && one.contender.position == 1 && !one.takes_part;
    return one.copies != status.copies && !is_kept && !is_bystander(one) && !is_stray_lock(one);
  });
  if (!others.empty()) {
    out.problem("ignores_copies",
                formatted("may lose acknowledged writes: {} without {}, or with another client; "
                          "that flag protects writes only if all candidates have it",
                          subject_and(others, "campaigns", "campaign"), flag));
    add_subjects(out, others);
  }
  add_waiting_writes_findings(out, status, flag);
  add_layout_findings(out, status, flag);
  if (status.leader_acts && status.unreplicated_on) {
    out.problem("alone", "has no failover: " + unreplicated_text(status) +
                             "; only a replica that is known to have every write could take over");
    out.add_subject(status.is_alone ? "--go-alone" : "writes with too few copies");
    out.add_origin("the leader " + *status.unreplicated_on);
    return;
  }
  if (!status.lacks_successor) return;
  std::string text = formatted("would have no leader if {} failed, because of {}",
                               status.candidates.front().contender.value, flag);
  for (const auto* group : {&status.absent, &status.aside}) {
    for (const CandidateStatus& one : *group) text += "; " + described(status, one);
  }
  for (const CandidateStatus& one : status.candidates) {
    if (one.follow_runs) text += "; " + described(status, one);
  }
  if (!status.absent.empty()) text += "; use --forget for a host that is gone for good";
  out.problem("no_successor", text);
  out.add_origin("");
  for (const CandidateStatus& one : status.absent) out.add_origin(one.contender.value);
}

void add_election_findings(summary::Summary& out, const ElectionStatus& status) {
  if (const std::optional<PauseStatus>& pause = status.pause) {
    if (pause->leader && !pause->leader_runs) {
      out.problem("paused",
                  "is paused, and conclave is not running on its last leader " + *pause->leader,
                  pause->since_ms);
      out.add_origin(*pause->leader);
    } else {
      out.notice("paused", "is paused, so there is no failover", pause->since_ms);
    }
  }
  // If all candidates use etcd's own clients, a key without a value need not be a lock.
  const bool is_plain =
      status.leader_acts && std::ranges::none_of(status.candidates, &CandidateStatus::takes_part);
  if (const CandidateList locks = running_with(status, is_stray_lock);
      !locks.empty() && !is_plain) {
    out.problem(
        "lock_in_queue",
        "has " + stray_lock_text(locks.front()->contender) +
            " in its queue, which blocks a failover; end that lock, and give it another name");
    for (const CandidateStatus* one : locks)
      out.add_subject("a lock of " + one->contender.info.value_or(HolderInfo()).host);
  }
  add_paused_leader_findings(out, status);
  add_copies_findings(out, status);
  if (status.failsafe && !status.failsafe->obstacle.empty()) {
    out.problem("failsafe_off", "has its failsafe mode off: " + status.failsafe->obstacle);
    out.add_origin(status.failsafe->obstacle);
  }
  if (const auto all = running_with(status, &CandidateStatus::follow_fails); !all.empty()) {
    const std::string error = status.leader_acts ? all.front()->hook_error : "";
    out.problem("follow_fails",
                "has a failing follower: " + subject_and(all, "fails", "fail") +
                    (status.leader_acts ? " to follow the leader" : " to follow the last leader") +
                    (error.empty() ? "" : " (" + error + ")"));
    add_subjects(out, all);
    add_troubles(out, all);
  }
  add_hook_findings(out, status);
  const auto differs = [](const CandidateStatus& one) { return !one.differences.empty(); };
  if (const CandidateList all = running_with(status, differs); !all.empty()) {
    out.notice("flags_differ", formatted("has candidates with different flags: {} has {}",
                                         all.front()->contender.value, all.front()->differences));
  }
  if (!status.max_lag) return;
  const CandidateList unbound = running_with(status, [&](const CandidateStatus& one) {
    // Skip the leader while failover is paused: if its process is down, its settings are unknown.
    const bool is_kept = status.pause && status.pause->leader && one.contender.position == 1;
    return !one.max_lag && !is_kept && !is_barred(one) && !is_stray_lock(one);
  });
  if (!unbound.empty()) {
    out.problem("ignores_max_lag",
                "may promote a stale candidate: " + subject_and(unbound, "campaigns", "campaign") +
                    " without --max-lag, or with another client");
    add_subjects(out, unbound);
  }
  const CandidateList held = running_with(status, &CandidateStatus::held_by_max_lag);
  if (status.leader_acts && !held.empty()) {
    out.notice("lagging",
               "has a candidate that could not take over: " + described(status, *held.front()));
  }
}

}  // namespace

void ElectionRecord::update(ElectionStatus newest, std::int64_t now_ms) {
  constexpr std::size_t kTermsMax = 50;
  constexpr std::size_t kValueBytesMax = 200;
  status = std::move(newest);
  const Contender* leader = has_leader() ? &status.candidates.front().contender : nullptr;
  if (!terms.empty() && terms.back().ended_ms == 0) {
    if (leader != nullptr && leader->key == leader_key && leader->fence == terms.back().fence)
      return;
    terms.back().ended_ms = now_ms;
  }
  if (leader == nullptr) {
    if (vacant_since_ms == 0) vacant_since_ms = now_ms;
    return;
  }
  vacant_since_ms = 0;
  leader_key = leader->key;
  // A leader that uses another client, such as etcdctl, does not record when its term began.
  terms.push_back(
      {.leader = leader->value.substr(0, kValueBytesMax),
       .fence = leader->fence,
       .began_ms = terms.empty() && leader->age ? now_ms - leader->age->count() : now_ms});
  if (terms.size() > kTermsMax) terms.erase(terms.begin());
}

bool is_held(const CandidateStatus& candidate) {
  return candidate.held_by_max_lag || candidate.waits_for_better;
}

bool is_in_use(const ElectionStatus& status) {
  return !status.candidates.empty() || !status.aside.empty() || status.pause || is_awaited(status);
}

std::string condition_text(const ElectionStatus& status, const CandidateStatus& candidate) {
  std::vector<std::string> parts;
  const bool acts = is_acting(status, candidate);
  if (candidate.is_last_leader && !status.leader_acts) parts.emplace_back("the last leader");
  // Show the lag only with max_lag or --copies. Otherwise positions are allowed to decrease, so a
  // difference between two positions may mean nothing.
  if ((candidate.max_lag || candidate.copies != 0) && candidate.lag > 0 && !acts) {
    parts.push_back(formatted("{} behind", candidate.lag.value_or(0)));
  }
  if (candidate.replay_lag != 0) parts.push_back(formatted("{} to replay", candidate.replay_lag));
  if (candidate.follow_fails) {
    parts.emplace_back("its follow hook fails");
  } else if (candidate.follow_runs) {
    parts.emplace_back("its follow hook is running");
  }
  if (!candidate.in_sync) parts.emplace_back("out of sync");
  if (candidate.has_lost_data) parts.emplace_back("has lost data");
  if (!candidate.waiting.empty()) parts.push_back(candidate.waiting);
  const election::Reason reason = reason_of(candidate);
  if (reason == election::Reason::behind) {
    parts.emplace_back("over --max-lag");
  } else if (reason != election::Reason::none && reason != election::Reason::out_of_sync) {
    parts.push_back(candidate.hindrance);
  }
  if (const std::string cause = cause_of(status, candidate); !cause.empty()) parts.push_back(cause);
  return joined(parts, ", ");
}

std::string unreplicated_text(const ElectionStatus& status) {
  const std::string leader = status.unreplicated_on.value_or("");
  if (status.is_alone) {
    const bool waits = status.leader_acts && !status.candidates.front().waiting.empty();
    return leader + " goes on alone until a replica has caught up" +
           (waits ? "; first " + status.candidates.front().waiting : "");
  }
  const std::string text = formatted(
      "{} has acknowledged writes with fewer copies than --copies {}", leader, status.copies);
  const auto is_leader = [&](const CandidateStatus* one) { return one->contender.value == leader; };
  if (!status.leader_acts &&
      std::ranges::any_of(running_with(status, &CandidateStatus::has_lost_data), is_leader)) {
    return text + ", and now reports less data; to go on with what it has, use --hand-over " +
           leader + " --force";
  }
  return text + (status.leader_acts
                     ? "; make its service wait for replicas, or give all candidates --copies 1"
                     : "; bring it back, or accept their loss with --hand-over VALUE --force");
}

std::string vacancy_text(const ElectionStatus& status) {
  if (!status.candidates.empty()) {
    const CandidateStatus& first = status.candidates.front();
    if (is_stray_lock(first)) return stray_lock_text(first.contender) + " is first in the queue";
    const bool is_undemoted = reason_of(first) == election::Reason::demotion_fails;
    return first.contender.value + (is_undemoted ? " cannot be demoted" : " is not promoted yet") +
           (first.waiting.empty() ? "" : ": " + first.waiting) + causes_text(status);
  }
  if (status.pause) return "the election is paused";
  const CandidateList held = running_with(status, is_held);
  if (held.empty() && !status.max_lag && !is_awaited(status)) {
    return status.aside.empty() ? "there is no candidate"
                                : "no candidate is ready to lead" + causes_text(status);
  }
  std::vector<std::string> missing;
  for (const auto* group : {&status.absent, &status.aside}) {
    for (const CandidateStatus& one : *group) {
      if (is_held(one) || is_barred(one)) continue;
      missing.insert(one.is_last_leader ? missing.begin() : missing.end(), described(status, one));
    }
  }
  std::vector<std::string> parts;
  const auto is_any_held_for = [&held](election::Reason reason) {
    return std::ranges::any_of(held,
                               [reason](const auto* one) { return reason_of(*one) == reason; });
  };
  // This advice comes first, because long findings are truncated.
  if (is_any_held_for(election::Reason::demotion_awaited)) {
    parts.push_back(std::string("a demotion has failed: keep its candidate running and ") +
                    election::kFailedDemotionAdvice);
  } else if (may_choose_leader(status)) {
    parts.emplace_back("the candidates have not compared their data yet");
  } else if (status.unreplicated_on) {
    parts.push_back(unreplicated_text(status));
  } else if (status.copies != 0 && std::ranges::any_of(held, &CandidateStatus::held_by_max_lag)) {
    const bool lags = is_any_held_for(election::Reason::behind);
    parts.push_back((lags ? "--max-lag" : formatted("--copies {}", status.copies)) +
                    " is not met, and --hand-over VALUE --force would accept the loss");
  } else if (status.max_lag && is_any_held_for(election::Reason::may_lack_writes)) {
    parts.emplace_back(
        "a candidate is empty; bring back the one with data, or choose with --hand-over VALUE "
        "--force");
  }
  if (status.max_lag && status.mark) {
    parts.push_back(formatted("the last leader reached {}, and --max-lag is {}", *status.mark,
                              *status.max_lag));
  }
  if (!missing.empty()) parts.push_back("missing: " + joined(missing, ", "));
  for (const CandidateStatus* one : held) parts.push_back("waiting: " + described(status, *one));
  return parts.empty() ? "no candidate is ready to lead" : joined(parts, "; ");
}

summary::Summary summarize(ElectionRecord election) {
  const ElectionStatus& status = election.status;
  summary::Summary out{.gauges = {election.has_leader() ? 1 : 0, status.pause ? 1 : 0,
                                  std::ssize(running_with(status, &CandidateStatus::follow_fails)),
                                  std::ssize(running_with(status, is_held)),
                                  std::ssize(status.absent), successor_lag(status)}};
  if (election.has_leader()) {
    const Contender& leader = status.candidates.front().contender;
    out.line = {"led by ", summary::Name{leader_name(status)},
                summary::Age{leader.age ? election.terms.back().began_ms : 0},
                summary::Count{std::ssize(status.candidates) - 1, "standing by"},
                summary::Count{std::ssize(status.aside), "not campaigning"}};
    out.fields = {{"leader", leader.value}, {"fence", leader.fence.revision}};
  } else {
    out.line = {"no leader"};
    out.fields = {{"leader", std::monostate()}, {"fence", 0}};
    out.problem("no_leader", "has no leader: " + vacancy_text(status), election.vacant_since_ms);
    out.add_subject("");
    if (!status.pause) out.add_origin("a vacancy outside a pause");
    add_troubles(out, running_with(status, &CandidateStatus::takes_part));
  }
  if (status.pause) out.line.emplace_back(std::string(", paused"));
  out.fields.insert(out.fields.end(), {{"candidates", std::ssize(status.candidates)},
                                       {"not_standing", std::ssize(status.aside)},
                                       {"paused", status.pause.has_value()}});
  add_election_findings(out, status);
  add_standby_findings(out, status);
  out.state = std::move(election);
  return out;
}

}  // namespace conclave
