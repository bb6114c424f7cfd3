#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/random.h"
#include "conclave/machine/actions.h"
#include "conclave/machine/operation.h"
#include "conclave/machine/store_timer.h"
#include "conclave/rollout/capacity.h"
#include "conclave/rollout/entries.h"
#include "conclave/rollout/groups.h"
#include "conclave/rollout/waiting.h"

namespace conclave::rollout {

// Asks for a permit, until it has one or is refused. An operation (machine/operation.h).
//
// It reads the rollout, takes one step, and reads again; an event only makes it read. The queues
// are the semaphore's: the first of each zone goes to the gate, and the first there is admitted.
// Everybody watches the plan, and besides
//
//   behind another host               that host's key
//   first in a zone that is full      the permits of the zone
//   first at the gate                 all that admission depends on
//   held, or the window is closed     nothing: it is in no queue, and has no lease
//   a group cannot spare it           nothing either; it surveys its groups again and again
//   done, and owes a recheck          the soak's timer; it is in no queue either
//
// The queues only give order, and keep hosts from racing. The admission's own compares keep the
// promises, so the machine need not know whether its lease is still valid.
class AcquireMachine {
 public:
  using Value = RolloutAdmission;
  // The caller has to answer with on_survey().
  struct SurveyWanted {};
  // A refusal says why the host waits, and is reported whenever that changes.
  using Fact = std::variant<RolloutRefusal, SurveyWanted, machine::Outage, machine::OutageOver,
                            machine::Ended<Value>>;
  using Action = std::variant<machine::SendTxn, machine::SendGrant, machine::SendRenew,
                              machine::SendRevoke, machine::StartWatch, machine::StopWatch, Fact>;

  // `seed` must differ for all requests. Unless it `waits`, any obstacle is a refusal.
  AcquireMachine(const std::string& rollout, RolloutRequest request, bool waits, std::uint64_t seed,
                 bool surveys = false);

  void start(machine::Clocks clocks);
  void give_up(machine::Clocks clocks, bool cancelled);

  void on_txn(machine::Clocks clocks, std::uint64_t request, const Result<TxnResult>& answer);
  void on_grant(machine::Clocks clocks, const Result<Grant>& answer);
  void on_renew(machine::Clocks clocks, const Result<Renewal>& answer);
  void on_revoke(machine::Clocks clocks, const Result<void>& answer);
  void on_watch(machine::Clocks clocks, machine::WatchId id, const WatchNotice& notice);
  void on_timer(machine::Clocks clocks);
  // It causes no action. The machine takes the survey up at its next timer.
  void on_survey(Result<GroupSurvey> survey) { survey_.emplace(std::move(survey)); }

  std::vector<Action> take_actions() { return std::exchange(actions_, {}); }
  Instant timer() const;

 private:
  // The machine only moves down this list.
  enum class Phase : std::uint8_t {
    direct,    // if nobody waits and nothing forbids it, the host is admitted without a queue
    queued,    // another host was faster, so this one queues in any case
    yielding,  // keep_up has kept it out although no host was at work, so it queues at the back
    ended,     // it has its answer, and waits at most for the end of its lease
  };
  enum class Request : std::uint8_t {
    none,
    read,
    lease,
    update,
    note,
    read_after_note,
    survey,
    admission
  };
  // The admission that was sent last.
  struct Attempt {
    SavedPermit permit{};
    std::int64_t tally_revision = 0;  // it can take effect only while the tally has this revision
    bool is_in_doubt = false;         // it was not answered
  };
  // The caller wants an end, but an admission has to be settled first.
  struct GivingUp {
    Instant by;
    bool is_cancelled = false;
  };
  // All that one read returns, and the obstacles that follow from it.
  struct Reading {
    Snapshot snapshot;
    QueueTicket::Place gate;
    QueueTicket::Place zone{};
    std::vector<RolloutRefusal> obstacles{};
    std::optional<Capacity> capacity{};  // if the read had the plan's services
    std::int64_t window_changes_ms = 0;  // when the window opens or closes; 0: not soon
    bool follows_note = false;           // a note was sent just before, whatever came of it

    const RolloutRefusal* find(RolloutReason reason) const;
  };

  void read(machine::Clocks clocks, Request request = Request::read);
  void send(machine::Clocks clocks, Request sent, Txn txn);
  void on_read(machine::Clocks clocks, Request sent, const TxnResult& answer);
  void decide(machine::Clocks clocks, Reading& reading);
  void refuse(machine::Clocks clocks, const Reading& reading, RolloutRefusal refusal);
  bool learn_place(machine::Clocks clocks, const Reading& reading);
  bool leave_note(machine::Clocks clocks, const Reading& reading);
  void queue_up(machine::Clocks clocks, const Reading& reading);
  void enter(machine::Clocks clocks, const Snapshot& snapshot, QueueTicket& ticket);
  void survey_groups(machine::Clocks clocks, const Reading& reading);
  void judge_groups(machine::Clocks clocks);
  void admit(machine::Clocks clocks, const Reading& reading, const GroupSurvey& survey);
  void wait(machine::Clocks clocks, const Reading& reading, const std::string& watched,
            bool is_first);
  void watch(std::size_t slot, const std::string& key, std::int64_t revision);
  void watch_instances(const Reading& reading);
  void report_waiting(machine::Clocks clocks, const Reading& reading);
  void on_error(machine::Clocks clocks, const Error& error);
  void end_outage();
  void drop_lease(machine::Clocks clocks);
  Result<RolloutAdmission> answer_without_permit() const;
  void end(machine::Clocks clocks, Result<RolloutAdmission> answer);

  Keys keys_;
  RolloutRequest request_;
  const bool waits_;
  const bool surveys_;
  Random random_;
  std::string token_;
  std::string own_zone_;  // the list of hosts may replace it in `request_`
  std::int64_t since_ms_ = 0;

  Phase phase_ = Phase::direct;
  Request pending_ = Request::none;
  std::uint64_t request_id_ = 0;
  bool stale_ = false;  // something has changed since the latest read was sent
  Attempt attempt_{};
  bool done_as_other_machine_ = false;  // see RolloutAdmission
  std::optional<RolloutRefusal> refusal_{};
  std::int64_t refused_round_ = 0;
  // The answer, if the host gives up waiting for its recheck.
  std::optional<RolloutRefusal> done_{};
  std::optional<Error> outage_{};
  Backoff backoff_ = machine::kRetryBackoff;
  // Since the latest read the store was unreachable or has lost our lease, and perhaps permits.
  bool had_outage_ = false;
  Instant grace_until_ = Instant::min();  // see kReinstatementGrace

  std::optional<Reading> surveyed_{};  // the reading for which a survey is under way
  std::optional<Result<GroupSurvey>> survey_{};
  bool is_needed_by_group_ = false;

  RestoreDetector restores_{};
  machine::TimerWatch timers_{};
  CapacityReader services_{};

  LeaseId lease_ = 0;
  LeaseId renewing_ = 0;
  int revoking_ = 0;
  std::string rank_ = "0";  // see queue_rank()
  QueueTicket gate_{keys_.gate};
  QueueTicket zone_{keys_.zone_queue(own_zone_)};
  std::map<std::size_t, std::string> watched_{};  // by slot
  std::vector<std::string> zone_permits_{};       // the keys that fill the host's zone

  Instant read_at_ = Instant::max();
  Instant renew_at_ = Instant::max();
  WallClockAlarm alarm_{};
  std::optional<GivingUp> giving_up_{};
  std::optional<machine::Ended<Value>> deferred_end_{};  // is reported once the lease is revoked
  std::vector<Action> actions_{};
};

// As Rollout::acquire(), or try_acquire() unless it `waits`. If there is a `survey`, it is called
// on this thread before each admission, and may block.
Result<RolloutAdmission> request_permit(Store& store, const std::string& name,
                                        const RolloutRequest& request, bool waits, RolloutWait wait,
                                        const std::function<Result<GroupSurvey>()>& survey = {});

}  // namespace conclave::rollout
