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

// What runs for a candidate: the hooks, one at a time, and the leader's command.
enum class HookJob : std::uint8_t { promote, follow, demote, command, detach, prepare, set_copies };

// "on-leader": the name of the hook's file and flag.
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

// The time limits count from a hook's start, or from its latest progress.
struct HookRules {
  Duration ttl{};
  Duration timeout{};           // of a promotion, and of any hook without a limit of its own
  Duration demotion_timeout{};  // of one attempt
  bool has_command = false;
  Duration follow_timeout = timeout;  // of one attempt
};

struct HookAction {
  // `ask`: SIGTERM only. `terminate`: SIGTERM, and SIGKILL after the job's grace.
  enum class Kind : std::uint8_t { start, ask, terminate, kill, report };
  Kind kind = Kind::start;
  HookJob job = HookJob::promote;
  election::Report report = election::Report::promoted;

  friend bool operator==(const HookAction&, const HookAction&) = default;
};

// Decides when hooks and command start and are ended, as the service of candidate/role.h. Pure:
// time is an argument.
//
// A demotion is due from the start of a promotion until a demotion has succeeded, or until a pause.
// It starts when a command under a lock would get SIGTERM, at the latest (guardian/deadline.h),
// and is killed when the turn's validity ends. One that starts after that command would have been
// killed has only its time-out.
//
// So after each input, a service that may be promoted either is being stopped, or has a timer for
// its deadline. A hook that follows or detaches does not run into a term without being terminated.
class HookMachine {
 public:
  explicit HookMachine(const HookRules& rules) : rules_(rules), margins_(margins_for(rules.ttl)) {}

  // An order to lead needs its `valid_until`. Each order that begins a term or names another leader
  // terminates an attempt to follow the former leader. Of several orders to set the copies that
  // overlap, only the latest is answered.
  void on_order(Instant now, const election::Order& order);
  void extend(Instant now, Instant valid_until);
  // The candidate's process is gone.
  void abandon(Instant now);
  // Once for each start. A command has `succeeded` unless its own guardian saw the deadline first.
  void on_end(Instant now, HookJob job, bool succeeded);
  // The running hook has reported progress. That moves its time limit, but never the deadline.
  void on_progress(Instant now);
  void on_timer(Instant now) { advance(now); }

  std::vector<HookAction> take_actions();
  Instant timer() const { return wake_at_; }
  bool is_demotion_due() const { return demotion_due_; }
  // Why the demotion is due: the most urgent of its reasons.
  election::StopReason stop_reason() const { return reason_; }
  // The limit that the running hook has exceeded, if it was terminated for that.
  std::optional<Duration> exceeded_limit() const;
  bool runs_nothing() const { return !hook_ && !command_; }

 private:
  enum class Term : std::uint8_t { none, guarded, due, promoting, leading, stopping };
  enum class Urgency : std::uint8_t { patient, orderly, urgent, lost };
  struct Running {
    HookJob job;
    Instant limit = Instant::max();  // only a hook is held to it
    bool has_deadline = false;
    bool has_timed_out = false;
    HookAction::Kind force = HookAction::Kind::start;  // the hardest that it has met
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
  // Whether `when` has come; if not, the machine wakes then.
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
  // From an order to guard until the next term. The candidate awaits no demotion then, and a report
  // of one could cross its next order.
  bool demotes_silently_ = false;
  int unanswered_waits_ = 0;  // orders to wait
  bool following_due_ = false;
  bool follows_newest_ = false;  // the hook that runs is about the present leader
  bool detach_due_ = false;
  bool detaches_newest_ = false;  // the hook that runs has begun since the latest order to detach
  bool preparation_due_ = false;
  bool setting_copies_due_ = false;

  Instant retry_at_{};
  Backoff pauses_{std::chrono::milliseconds(200), std::chrono::seconds(5)};
  bool has_failed_ = false;
  bool told_failure_ = false;  // once is enough, and a stopped candidate reads nothing
};

}  // namespace conclave::runner
