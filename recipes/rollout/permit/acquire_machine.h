#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/random.h"
#include "conclave/machine/actions.h"
#include "conclave/machine/operation.h"
#include "conclave/machine/store_timer.h"
#include "conclave/rollout/permit/waiting.h"
#include "conclave/rollout/rules/capacity.h"
#include "conclave/rollout/rules/groups.h"
#include "conclave/rollout/rules/needs.h"
#include "conclave/rollout/stored/entries.h"

namespace conclave::rollout {

// Requests a rollout's permit until the host is admitted or refused. See machine/operation.h.
//
// Invariants:
// - The host asks for a permit only if one reading of the store shows that the permit is allowed.
//   The transaction compares every key that could have forbidden it since.
// - No such transaction is sent while an earlier one may still succeed.
// - A key in a queue always has the host's lease, and a host that may not start has no lease. So a
//   dead or held host blocks nobody for long.
// - Until the end, a request is in flight or a read is scheduled.
//
// This state machine reads the rollout, takes one step, and reads again. A watch event only causes
// a read. The first host in each zone's queue joins the main queue (Keys::gate), whose first host
// is admitted. Every host watches the plan. What else it watches depends on its state:
//
//   behind another host                     that host's key
//   first in a zone that is full            the permits of the zone
//   first in the main queue, or in a lane   all keys that an admission depends on
//   on hold, or maintenance window closed   nothing; the host is in no queue and has no lease
//   needed by one of its groups             nothing; the host polls their state (groups.h)
//   awaiting its second health check        Keys::soak_timer; the host is in no queue
//
// The queues only order the hosts and reduce contention. The compares of the admitting transaction
// enforce the limits, so correctness does not depend on the host's lease being valid.
class AcquireMachine {
 public:
  using Value = RolloutAdmission;
  // When the caller wants to be asked for a GroupSurvey.
  enum class Surveys : std::uint8_t { none, for_keep_up, always };
  // Tells the caller to read a GroupSurvey (groups.h), and to pass it to on_survey().
  struct SurveyWanted {
    bool is_poll = false;  // If true, no admission depends on the survey; it may reuse a scan.
  };
  // Notifications for the caller. A RolloutRefusal is sent whenever the reason for waiting changes.
  using Fact = std::variant<RolloutRefusal, SurveyWanted, machine::Outage, machine::OutageOver,
                            machine::Ended<Value>>;
  using Action = std::variant<machine::SendTxn, machine::SendGrant, machine::SendRenew,
                              machine::SendRevoke, machine::StartWatch, machine::StopWatch, Fact>;

  // `seed` must be unique to this request. If `waits` is false, a host that cannot get a permit at
  // once is refused instead of queued.
  AcquireMachine(const std::string& rollout, RolloutRequest request, bool waits, std::uint64_t seed,
                 Surveys surveys = Surveys::none, std::string_view key_namespace = {});

  void start(machine::Clocks clocks);
  void give_up(machine::Clocks clocks, bool cancelled);

  void on_txn(machine::Clocks clocks, std::uint64_t request, const Result<TxnResult>& answer);
  void on_grant(machine::Clocks clocks, const Result<Grant>& answer);
  void on_renew(machine::Clocks clocks, const Result<Renewal>& answer);
  void on_revoke(machine::Clocks clocks, const Result<void>& answer);
  void on_watch(machine::Clocks clocks, machine::WatchId id, const WatchNotice& notice);
  void on_timer(machine::Clocks clocks);
  // Delivers the health of the cluster and the elections. The next on_timer() call acts on it.
  void on_survey(Result<GroupSurvey> survey) { survey_.answer.emplace(std::move(survey)); }

  std::vector<Action> take_actions();
  Instant timer() const;

 private:
  // The phase only advances in this order, and never goes back.
  enum class Phase : std::uint8_t {
    direct,    // The host may skip the queue if no host is waiting and no rule forbids it.
    queued,    // The host has lost a race for a permit, so it always queues.
    yielding,  // keep_up has refused the host, so it waits in a lane; see lane_rank().
    ended,     // The result is known, but a request to revoke the lease may still be in flight.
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
  // The next step of a host that has no permit yet, but may still get one.
  enum class Step : std::uint8_t {
    survey,       // Check the groups; nothing else blocks the host.
    ask_if_away,  // Survey only to learn whether the host was left drained.
    write_note,
    refuse,
    stay_out,  // Wait in no queue.
    get_lease,
    join,  // Join the zone's queue, and then the main queue.
    leave_gate,
    yield,  // Move to a lane.
    wait_behind,
    wait_as_first
  };
  // The latest transaction that this host has sent to take a permit.
  struct Attempt {
    SavedPermit permit{};
    // The transaction succeeds only if the tally of started hosts still has this mod_revision.
    std::int64_t tally_revision = 0;
    bool is_in_doubt = false;  // The transaction got no reply, so it may have succeeded.
  };
  // The caller has given up, but we wait until `by` to learn whether we were granted a permit.
  struct GivingUp {
    Instant by;
    bool is_cancelled = false;
  };
  // The result of one read of the store, and the reasons why the host cannot have a permit yet.
  struct Reading {
    Snapshot snapshot;
    QueueTicket::Place gate;
    QueueTicket::Place zone{};
    std::vector<RolloutRefusal> obstacles{};
    // The instances of the services that must keep a minimum up, if this read included them.
    std::optional<Capacity> capacity{};
    // When a maintenance window next opens or closes, or 0 if that is far in the future.
    std::int64_t window_changes_ms = 0;
    // True if the host has just tried to write its status note, so that it must not try again.
    bool follows_note = false;
    // The response that `capacity` was made from, in case the survey finds new aliases.
    TxnResult answer{};
    bool only_asks_if_away = false;  // The survey for this reading leads to no admission.
    Needs needs{};
    std::vector<std::string> canaries_due{};
    std::string short_service{};  // The service for which keep_up refuses the host, if any.
    // The group that blocks this host. Set only if the host is refused; see Needs::update().
    std::optional<std::string> short_group{};

    const RolloutRefusal* find(RolloutReason reason) const;
  };
  // The survey in flight, and the findings of the latest survey.
  struct Survey {
    std::optional<Reading> reading{};  // The rollout's state from before the survey.
    std::optional<Result<GroupSurvey>> answer{};
    std::int64_t round = 0;  // The plan's round at the latest survey, or 0 if a new one is due.
    bool is_needed_by_group = false;
    bool lacked_capacity = false;                  // keep_up refused the host after the survey.
    bool has_other_permit = false;                 // The machine held another rollout's permit.
    bool is_away = false;                          // A rollout has left this host drained.
    std::set<std::string> missing_from{};          // see GroupSurvey
    std::optional<Instant> leader_yields_until{};  // Set if the host leads an election.
    std::int64_t yielded_at = -1;  // The tally's revision when the host last let others pass.
  };

  void read(machine::Clocks clocks, Request request = Request::read);
  void send(machine::Clocks clocks, Request sent, Txn txn);
  void on_read(machine::Clocks clocks, Request sent, const TxnResult& answer);
  void decide(machine::Clocks clocks, Reading& reading);
  void on_own_permit(machine::Clocks clocks, const Snapshot& snapshot);
  void refuse(machine::Clocks clocks, const Reading& reading, RolloutRefusal refusal);
  bool choose_queue(machine::Clocks clocks, const Reading& reading, bool stays_out);
  Step next_step(Instant now, const Reading& reading) const;
  Step next_step_in_queue(Instant now, const Reading& reading) const;
  void take_step(machine::Clocks clocks, Reading& reading);
  std::optional<Waiter> note_to_store(const Reading& reading) const;
  void write_note(machine::Clocks clocks, const Reading& reading);
  void join_queue(machine::Clocks clocks, const Reading& reading);
  bool goes_first(const Reading& reading) const;
  bool goes_last(Instant now, const Reading& reading) const;
  std::optional<std::string> need_to_store(const Reading& reading) const;
  void survey_groups(machine::Clocks clocks, const Reading& reading);
  bool learn_names(const GroupSurvey& survey);
  void apply_survey(machine::Clocks clocks);
  void wait_for_capacity(machine::Clocks clocks, const Reading& reading, bool has_news);
  void admit(machine::Clocks clocks, const Reading& reading, const GroupSurvey& survey);
  void check_admission(const Reading& reading, const Txn& txn) const;
  void wait(machine::Clocks clocks, const Reading& reading, const std::string& watched,
            bool is_first);
  std::vector<Watches::Target> instances_to_watch(const Reading& reading) const;
  void report_waiting(machine::Clocks clocks, const Reading& reading);
  void on_error(machine::Clocks clocks, const Error& error);
  void end_outage();
  void drop_lease(machine::Clocks clocks);
  Result<RolloutAdmission> answer_without_permit() const;
  void end(machine::Clocks clocks, Result<RolloutAdmission> answer);

  Keys keys_;
  RolloutRequest request_;
  const bool waits_;
  const Surveys surveys_;
  Random random_;
  std::string token_;
  // The zone in the caller's request. It applies unless the plan assigns the host another zone.
  std::string own_zone_;
  std::int64_t since_ms_ = 0;

  Phase phase_ = Phase::direct;
  Request pending_ = Request::none;
  std::uint64_t request_id_ = 0;
  bool is_read_stale_ = false;  // The store may have changed since the latest read was sent.
  bool reads_briefly_ = true;   // Read only some permits, until a rule needs them all.
  Attempt attempt_{};
  bool done_as_other_host_ = false;
  std::optional<RolloutRefusal> refusal_{};
  std::int64_t refused_round_ = 0;
  // While an upgraded host waits for its second health check, the result to return on a timeout.
  std::optional<RolloutRefusal> done_refusal_{};
  std::optional<Error> outage_{};
  Backoff backoff_ = machine::kRetryBackoff;
  // True if the store was unreachable or lost our lease since the latest read. The store may then
  // have lost permits too.
  bool had_outage_ = false;
  // After an outage, this host waits until this time, so that upgrading hosts can first write their
  // lost permits back. A leader's host also waits, to let its followers' hosts go first.
  Instant grace_until_ = Instant::min();

  Survey survey_{};
  QueueLease lease_{.gate = {keys_.gate}, .zone = {keys_.zone_queue(own_zone_)}};
  Watches watches_{};
  RestoreDetector restores_{};
  machine::TimerWatch timers_{};
  CapacityReader services_{};

  Instant read_at_ = Instant::max();
  WallClockAlarm alarm_{};
  std::optional<GivingUp> giving_up_{};
  // The result, held back until the lease is revoked.
  std::optional<machine::Ended<Value>> deferred_end_{};
  std::vector<Action> actions_{};
};

// Implements Rollout::acquire(), or try_acquire() if `waits` is false. The optional `survey` reads
// the health of the cluster and of the host's elections. It runs on this thread before each attempt
// to take a permit, and may block. Without `survey`, only keep_up looks at other rollouts.
Result<RolloutAdmission> request_permit(
    Store& store, const std::string& name, const RolloutRequest& request, bool waits,
    RolloutWait wait, const std::function<Result<GroupSurvey>(bool is_poll)>& survey = {});

}  // namespace conclave::rollout
