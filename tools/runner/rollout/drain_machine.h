#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/machine/actions.h"
#include "conclave/machine/operation.h"
#include "conclave/rollout/stored/drains.h"
#include "conclave/rollout/stored/entries.h"
#include "conclave/runner/rollout/drain_survey.h"

namespace conclave::runner {

// Takes a rollout's host out of service, or puts it back; see rollout/stored/drains.h. This is an
// operation; see machine/operation.h.
//
// Invariants:
// - Each operation first rewrites the permit's receipt, and changes no drain before that. Its edits
//   compare that key, so a delayed request of an earlier operation has no effect.
// - `put_back` ends no drain before it has awaited the instances.
// - Until the end, a request is under way or the next one is scheduled.
//
// A leader that sees the drain hands over by itself (failover/rules/drain.h). The drain
// time begins when it has, or when it is clear that it will not.
//
// Only the instances that were up before the drain have to be up afterwards, drained or not. They
// have to stay up for a while, because their checks need time to fail. One with the metadata
// standby=true only has to be registered, because another machine may have taken its work over.
//
// A drain covers the machine, whose instances may get new ids at each start. So an instance that
// has gone counts as up if a new instance of its service is up on the machine, one for one. For the
// same reason, a new instance inherits the drain that another rollout has on its predecessor.
//
// Errors: timed_out: an instance was not up in time, or an election has not come to rest; refused:
// a hand-over has failed, or the flags name nothing that exists; cancelled after give_up(); a
// refusal by the store. Outages only delay it.
class DrainMachine {
 public:
  enum class Goal : std::uint8_t {
    drain,     // ends when the instances have been out of service for the drain time
    put_back,  // first waits until those that were up report themselves up again
    undo,      // puts them back at once, and needs no permit
    keep,      // drains what appears, and what the store has lost; see keeper()
    // Like put_back, but it needs no permit, and fails at once if an instance is not up.
    put_back_now,
  };
  struct Config {
    std::string rollout{};
    rollout::Holder holder{};
    std::string host{};  // the machine's name in the instances' addresses, in its canonical form
    Goal goal = Goal::drain;
    Duration drain_time{};
    // The machine has passed a check, so `put_back` also ends the drains that were left by
    // this rollout under another id, and by rollouts that are deleted or that this one replaces.
    bool is_proven = false;
    bool awaits_hand_over = false;  // for the goal `drain`
    std::string host_name{};        // see DrainSurvey
    bool has_begun = false;         // see DrainSurvey::end_first_pass()
    bool is_optional = false;       // the survey may leave out what the user may not read
    std::string fingerprint{};      // of this process; the permit's may be older than a reboot
    std::function<std::vector<std::string>()> containers{};  // see own_containers(); may be empty
    std::string script{};                                    // COMMAND
    std::string check{};                                     // --until
    DrainScope scope{};
    std::vector<std::string> awaited{};    // see RolloutRun::awaited
    Duration stay_time{};                  // for which `put_back` must see the instances up
    std::vector<std::string> own_hosts{};  // the machine's, unless its permit has them
    bool is_host_foreign = false;
  };

  // A line for people. No line is reported twice.
  struct Note {
    std::string text;
    bool is_warning = false;
  };
  // No earlier run has left an instance drained. It is reported before the drain begins.
  struct FoundInService {};
  using Value = void;
  using Fact = std::variant<Note, FoundInService, machine::Outage, machine::OutageOver,
                            machine::Ended<void>>;
  using Action = std::variant<machine::SendTxn, machine::StartWatch, Fact>;

  explicit DrainMachine(Config config);

  // For a machine that has reached the goal `drain`, or has kept that drain: the operation that
  // goes on from there during the work. It knows the instances that were found so far, because
  // after a wipe they may not have registered yet.
  DrainMachine keeper() const;

  void start(machine::Clocks clocks) { proceed(clocks.now); }
  void give_up(machine::Clocks clocks, bool cancelled);
  void on_txn(machine::Clocks clocks, std::uint64_t request, const Result<TxnResult>& answer);
  void on_watch(machine::Clocks clocks, machine::WatchId id, const WatchNotice& notice);
  void on_timer(machine::Clocks clocks);

  std::vector<Action> take_actions();
  Instant timer() const { return proceed_at_; }

  // The instances that it has drained, or that are in service again: "web/web-3, api/api-3".
  std::string instances() const;
  // Whether the machine has anything to drain, or to move to another machine.
  bool has_found_anything() const;
  std::vector<std::string> instances_to_await() const { return survey_.instances_to_await(); }
  // For `put_back`: the override keys of the instances that were drained, and have come up.
  const std::vector<std::string>& returned_instances() const { return returned_; }
  // Whether something stays in service because the user lacks a right.
  bool lacks_right() const { return lacks_right_; }

 private:
  enum class Request : std::uint8_t {
    none,
    fence,
    page,
    other_drains,
    inheritance,
    await,
    target,
    write,
    election,
    leaders,
    permit
  };
  // A prefix in which targets are found.
  struct Source {
    std::string prefix{};
    std::string unread_from{};  // empty: all of it has been read
    std::int64_t revision = 0;  // the survey has all changes up to it
    bool is_watched = false;
  };

  // How the instances of one service have changed since the drain began.
  struct Turnover {
    std::vector<std::string> gone{};  // as DrainTarget::text()
    std::size_t new_and_up = 0;
  };

  void proceed(Instant now);
  std::string mistake_in_flags() const;
  void finish_drain(Instant now);
  void send(Instant now, Request request, Txn txn);
  void read_target(Instant now, Request request, const DrainTarget& target);
  void read_other_drains(Instant now, const DrainTarget& target);
  void watch_sources();
  void drop_source();
  bool bears_refusal(Request request);
  void on_fenced(const TxnResult& answer);
  void on_page(const GetResult& page);
  void on_election(machine::Clocks clocks, const TxnResult& answer);
  void on_leaders(const TxnResult& answer);
  void on_reading(Instant now, Request request, const TxnResult& answer);
  void inherit(Instant now, const TxnResult& answer);
  void await(Instant now, const TxnResult& answer, const rollout::Holder& permit);
  void wait_for(Instant now, const std::string& instance, bool is_overdue);
  void await_again(Instant now);
  void edit(Instant now, const TxnResult& answer);
  std::string drained_value(const DrainTarget& target, const KeyValue& stored) const;
  std::string restored_value(const DrainTarget& target, const TxnResult& answer,
                             std::vector<Compare>& compares) const;
  void note_edit();
  void note(std::string text, bool is_warning = false);
  void end(Result<void> result);
  bool drains() const { return config_.goal == Goal::drain || config_.goal == Goal::keep; }
  bool precedes_command() const {
    return config_.goal == Goal::drain && config_.awaits_hand_over && !config_.has_begun;
  }
  bool needs_permit() const {
    return config_.goal != Goal::undo && config_.goal != Goal::put_back_now;
  }

  Config config_;
  rollout::Drain drain_;
  std::string receipt_key_;
  DrainSurvey survey_;
  std::vector<Source> sources_;

  // The steps in their order. Each is taken again if something makes it due again.
  std::optional<std::int64_t> fenced_at_{};  // the receipt's revision, once it has been rewritten
  std::int64_t surveyed_from_ = 0;           // the store's revision before the sources were read
  bool is_surveyed_ = false;                 // all sources have been read once
  std::size_t inherited_ = 0;  // the number of targets that have the drains of other rollouts
  std::size_t awaited_ = 0;    // the number of targets that are up
  std::size_t edited_ = 0;     // and of those that have their final value
  std::size_t settled_ = 0;    // and of those that are known not to lead, or to stay leader
  std::optional<Instant> settled_by_{};         // the end of the wait for that
  std::optional<Instant> drained_at_{};         // the end of the drain time
  std::optional<Instant> awaits_until_{};       // the wait for instances does not end earlier
  std::map<std::string, Turnover> turnover_{};  // by service, among the first `awaited_` targets
  bool needs_instance_ = false;                 // one of those has to be up
  std::vector<std::string> returned_{};         // those of them that are drained and up
  Instant pass_began_{};                        // when the first of those was asked for
  std::optional<Instant> up_since_{};           // all instances, at each pass

  Request pending_ = Request::none;
  std::size_t paged_source_ = 0;  // the index of the source that is being read
  // Of the target that is being edited.
  std::string new_value_{};
  bool has_instance_ = false;
  std::vector<std::string> changed_{};
  std::set<std::string> notes_{};
  bool lacks_right_ = false;
  bool has_ended_ = false;
  bool in_outage_ = false;
  Backoff backoff_ = machine::kRetryBackoff;
  Instant proceed_at_ = Instant::max();
  std::vector<Action> actions_{};
};

}  // namespace conclave::runner
