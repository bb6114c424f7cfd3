#include "conclave/runner/hooks/candidacy.h"

#include <array>

#include "conclave/runner/hooks/hook_machine.h"

namespace conclave::runner {

const char* stop_reason_text(election::StopReason reason) {
  constexpr std::array kTexts{"a hand-over was asked for",
                              "the candidate ends",
                              "the check fails",
                              "--on-leader has failed",
                              "the lease was not renewed in time",
                              "the leadership is lost"};
  return kTexts.at(std::to_underlying(reason));
}

CandidacyEnd end_of(const CandidacyEnding& ending) {
  using election::StopReason;
  using Kind = CandidacyEnd::Kind;
  if (ending.owes_demotion) return {Kind::undemoted, {.status = 1}};
  if (ending.guardian_failed) return {Kind::plain, {.status = kGuardianKilledStatus}};
  // For a candidate with --stay, a signal is the normal way to exit.
  const int interruption = ending.stays ? 0 : ending.signal;
  if (!ending.last_term) {
    if (ending.signal == 0) return {Kind::wait_failed};
    return {Kind::plain, {.signal = interruption}};
  }
  if (ending.command_ended_itself || (interruption != 0 && ending.command_started)) {
    return {Kind::of_command};
  }
  const StopReason reason = *ending.last_term;
  if (ending.signal != 0 || (reason == StopReason::hand_over && !ending.has_command)) return {};
  return {Kind::gave_up, {.status = reason == StopReason::promotion_failed ? 1 : kLostStatus}};
}

void Candidacy::inherit_demotion() {
  port_.tell("an earlier process has left a demotion undone; campaigning once it has succeeded");
  ending_.owes_demotion = true;
  port_.order_hooks(clean_up_);
}

void Candidacy::on_order(const election::Order& order) {
  using Kind = election::Order::Kind;
  if (order.kind == Kind::guard || order.kind == Kind::prepare || order.kind == Kind::set_copies) {
    port_.order_hooks(order);
    return;
  }
  // The guardian has already ended the term, and its report has not reached the candidate yet.
  if (order.continues && !ending_.owes_demotion) return;
  if (!health_.on_order(order)) {
    if (follow_report_) port_.report(*follow_report_);
    return;
  }
  follow_report_.reset();
  if (order.kind == Kind::clean_up) {
    port_.tell("an earlier term has left the service promoted; demoting it first");
  }
  if (order.kind == Kind::lead || order.kind == Kind::clean_up) {
    ending_.owes_demotion = true;
    told_stop_ = order.kind == Kind::clean_up;
    clean_up_ = order;
    clean_up_.kind = Kind::clean_up;
  }
  if (order.kind == Kind::pause) ending_.owes_demotion = false;
  const bool is_sent = port_.order_hooks(order);
  if (order.kind == Kind::stop && !ending_.command_ended_itself &&
      !std::exchange(told_stop_, true)) {
    port_.tell("giving up " + config_.what + ": " + stop_reason_text(order.reason));
  }
  if (order.kind != Kind::lead || is_sent) return;
  port_.warn("the hook guardian cannot be told to lead");
  ending_.guardian_failed = true;
  port_.quit();
  on_report(election::Report::demoted, {});
}

void Candidacy::on_report(election::Report report, const CommandEnd& command) {
  using election::Report;
  port_.report(report);
  health_.on_report(report);
  if (is_about_following(report)) follow_report_ = report;
  command_end_ = command;
  if (report == Report::work_ended) ending_.command_ended_itself = true;
  if (report == Report::demoted) ending_.owes_demotion = false;
  // The guardian may have begun to demote before it received the order to pause.
  if (report == Report::out_of_time) ending_.owes_demotion = true;
  if (report != Report::demotion_failed) return;
  port_.warn("the demotion is repeated until it succeeds; not campaigning meanwhile");
}

bool Candidacy::on_guardian_killed() {
  if (is_unguarded_) return true;
  if (!std::exchange(ending_.guardian_failed, true)) {
    port_.warn("the hook guardian was killed; ending");
  }
  port_.quit();
  if (!port_.replace_guardian()) {
    is_unguarded_ = true;
    if (ending_.owes_demotion && config_.has_demote_hook) {
      port_.warn("--on-demote has not run: the service may still act as the leader");
      return false;
    }
    port_.report(election::Report::demotion_failed);
  } else if (ending_.owes_demotion) {
    port_.order_hooks(clean_up_);
  }
  return true;
}

void Candidacy::on_signal(int signal) {
  if (!asks_for_end(signal) || is_signalled()) return port_.pass_signal(signal);
  ending_.signal = signal;
  port_.quit();
}

CandidacyEnd Candidacy::finish(std::optional<election::StopReason> last_term) {
  ending_.last_term = last_term;
  ending_.owes_demotion = ending_.owes_demotion && config_.has_demote_hook;
  ending_.stays = config_.stays;
  ending_.has_command = config_.has_command;
  ending_.command_started = command_end_.started;
  CandidacyEnd end = end_of(ending_);
  if (end.kind == CandidacyEnd::Kind::undemoted) {
    port_.warn("--on-demote has not succeeded; hook-guardian goes on repeating it");
  }
  return end;
}

}  // namespace conclave::runner
