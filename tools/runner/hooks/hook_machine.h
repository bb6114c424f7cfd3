#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "conclave/base/backoff.h"
#include "conclave/base/clock.h"
#include "conclave/failover/candidate/role.h"
#include "conclave/runner/guardian/deadline.h"

namespace conclave::runner {

// The jobs that run for a candidate: its hooks, which run one at a time, and the leader's command.
enum class HookJob : std::uint8_t { promote, follow, demote, command, detach, prepare, set_copies };

// Returns the name of the hook's file and flag, such as "on-leader".
const char* hook_name(HookJob job);

inline bool is_about_following(election::Report report) {
  return report == election::Report::followed || report == election::Report::following_failed;
}

inline bool is_about_detaching(election::Report report) {
  return report == election::Report::detached || report == election::Report::detach_failed;
}

inline bool is_about_copies(election::Report report) {
  return report == election::Report::copies_set ||
         report == election::Report::setting_copies_failed;
}

// Each timeout counts from the hook's start, or from the hook's latest report of progress.
struct HookRules {
  Duration ttl{};
  Duration timeout{};           // the time limit of every hook that has no limit of its own
  Duration demotion_timeout{};  // the time limit for each attempt of the demote hook
  bool has_command = false;
  Duration follow_timeout = timeout;  // the time limit for each attempt of the follow hook
};

struct HookAction {
  // `ask` sends only SIGTERM. `terminate` sends SIGTERM, and SIGKILL after the job's grace period.
  enum class Kind : std::uint8_t { start, ask, terminate, kill, report };
  Kind kind = Kind::start;
  HookJob job = HookJob::promote;
  election::Report report = election::Report::promoted;

  friend bool operator==(const HookAction&, const HookAction&) = default;
};

// A state machine that decides when to start and stop a candidate's hooks and command. It carries
// out the orders of candidate/role.h, and gets the time as an argument.
//
// Once a promotion starts, the service must be demoted later, unless the election is paused. If the
// lease is not renewed, the demote hook starts at the SIGTERM deadline of guardian/deadline.h, and
// is killed when the lease could expire. A demote hook that starts after the SIGKILL deadline is
// too late for that, so only its own timeout limits it.
//
// Invariant: a service that may be promoted is either being stopped, or has a timer set for its
// deadline. A follow or detach hook that is still running when a term begins is terminated.
class HookMachine {
 public:
  explicit HookMachine(const HookRules& rules) : rules_(rules), margins_(margins_for(rules.ttl)) {}

  // An order to lead must have `valid_until` set. An order that begins a term or names a new leader
  // terminates a running follow hook. If several set_copies orders overlap, only the latest order
  // gets a report.
  void on_order(Instant now, const election::Order& order);
  void extend(Instant now, Instant valid_until);
  // Call this when the candidate's process is gone.
  void abandon(Instant now);
  // Call this when a job exits. For the leader's command, `succeeded` is false only if the command
  // was terminated because the lease was about to expire.
  void on_end(Instant now, HookJob job, bool succeeded);
  // Call this when the running hook reports progress. Progress restarts the hook's timeout, but
  // never extends the lease's deadline.
  void on_progress(Instant now);
  void on_timer(Instant now) { advance(now); }

  std::vector<HookAction> take_actions();
  Instant timer() const { return wake_at_; }
  bool is_demotion_due() const { return demotion_due_; }
  // Returns why the demotion is due. If there are several reasons, returns the most urgent.
  election::StopReason stop_reason() const { return reason_; }
  // Returns the running hook's timeout if the hook was terminated for exceeding it.
  std::optional<Duration> exceeded_limit() const;
  bool runs_nothing() const { return !hook_ && !command_; }

 private:
  enum class Term : std::uint8_t { none, guarded, due, promoting, leading, stopping };
  enum class Urgency : std::uint8_t { patient, orderly, urgent, lost };
  struct Running {
    HookJob job;
    Instant limit = Instant::max();  // when a hook times out; COMMAND has no timeout
    bool has_deadline = false;
    bool has_timed_out = false;
    HookAction::Kind force = HookAction::Kind::start;  // the most severe action taken so far
  };

  void enter(Term term, Urgency urgency);
  void pause();
  void advance(Instant now);
  void check_invariants(Instant now) const;
  void wind_down(Instant now);
  void begin_stop(Urgency urgency, election::StopReason reason);
  void stop_following();
  void stop_detaching();
  void on_hook_end(Instant now, HookJob job, bool succeeded);
  void start_due_hook(Instant now);
  Running start(HookJob job, Instant now);
  Duration timeout_of(HookJob job) const;
  void force(Running& running, HookAction::Kind kind);
  void report(election::Report what);
  void forget_failures();
  // Returns whether `when` has come. If it has not, sets the timer to fire by then.
  bool has_come(Instant now, Instant when);
  bool acts() const { return term_ != Term::none && term_ != Term::stopping; }

  HookRules rules_;
  KillMargins margins_;
  std::vector<HookAction> actions_;
  Instant wake_at_ = Instant::max();

  Term term_ = Term::none;
  Urgency urgency_ = Urgency::patient;
  election::StopReason reason_ = election::StopReason::hand_over;
  Instant valid_until_{};
  std::optional<Running> hook_;
  std::optional<Running> command_;
  bool demotion_due_ = false;
  // True from an order of the kind `guard` until the next term. Demotions are then not reported,
  // because the candidate expects no report, and could mistake one for a later order's response.
  bool demotes_silently_ = false;
  int unanswered_waits_ = 0;  // the number of `wait` orders that are not yet answered
  bool following_due_ = false;
  bool follows_newest_ = false;  // true if the running follow hook is for the current leader
  bool detach_due_ = false;
  bool detaches_newest_ = false;  // true if the running hook started after the latest detach order
  bool preparation_due_ = false;
  bool setting_copies_due_ = false;

  Instant retry_at_{};
  Backoff pauses_{std::chrono::milliseconds(200), std::chrono::seconds(5)};
  bool has_failed_ = false;
  // True once a failure was reported. Repeats are dropped, as a suspended candidate reads nothing.
  bool told_failure_ = false;
};

}  // namespace conclave::runner
