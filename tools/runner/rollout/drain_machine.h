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

// How long a host waits for its check, and for its instances, if its permit has no deadline.
inline constexpr Duration kWaitWithoutDeadline = std::chrono::minutes(10);

// An operation (machine/operation.h) that takes a rollout's host out of service, or puts it back.
// rollout/stored/drains.h describes how drains are stored.
//
// Invariants:
// - Each operation rewrites the permit's receipt before it changes any drain. Its writes compare
//   the receipt's revision, so a delayed request of an earlier operation has no effect.
// - `put_back` waits for the instances to be up before it ends any drain.
// - Until the operation ends, a request is always in flight or scheduled.
//
// An election leader that sees the drain hands over by itself (failover/rules/drain.h). The drain
// time begins after the hand-over, or once it is clear that there will be no hand-over.
//
// `put_back` waits only for the instances that were up before the drain, drained or not. They must
// stay up for a while, because their checks need time to fail. An instance with the metadata
// standby=true only has to be registered, because another host may have taken over its work.
//
// A drain covers the host, whose instances may get new ids at each start. So each new instance
// that is up on the host makes up for one vanished instance of the same service. For the same
// reason, a new instance inherits the drain that another rollout has on its predecessor.
//
// The operation fails with timed_out if an instance is not up or an election has not settled in
// time, with `refused` if a hand-over fails or the flags name nothing that exists, and with
// cancelled after give_up(). It retries if the store is unreachable or full. Any other store error
// is returned.
class DrainMachine {
 public:
  enum class Goal : std::uint8_t {
    drain,     // takes the instances out of service, and then waits for the drain time
    put_back,  // waits until the instances are up again, and then ends the drain
    undo,      // ends the drain at once, and needs no permit
    keep,      // drains new instances, and rewrites drains that the store has lost; see keeper()
    // Ends the drain without a permit. It fails instead of waiting if an instance is not up.
    put_back_now,
  };
  using ListenersAt = std::function<std::set<std::string>(const std::string& address)>;
  struct Config {
    std::string rollout{};
    rollout::Holder holder{};
    std::string host{};  // the host's name in the instances' addresses, in its canonical form
    Goal goal = Goal::drain;
    Duration drain_time{};
    // True if the host has passed a health check. `put_back` then also ends stale drains: drains
    // that this rollout left under another id, and drains of deleted or replaced rollouts.
    bool is_proven = false;
    // If true, Goal::drain waits until election leaders on this host hand over leadership.
    bool awaits_hand_over = false;
    std::string host_name{};   // the host name by which local candidates are recognized
    bool has_begun = false;    // true if an earlier process started the upgrade
    bool is_optional = false;  // if true, keys that the user may not read are skipped
    // The host's current network fingerprint. The permit's copy may date from before a reboot.
    std::string fingerprint{};
    std::function<std::vector<std::string>()> containers{};  // lists local containers; may be null
    std::string script{};                                    // the text of COMMAND
    std::string check{};                                     // the text of --until
    DrainScope scope{};
    std::vector<std::string> awaited{};    // keys of undrained instances that must come back up
    Duration stay_time{};                  // how long `put_back` must see the instances stay up
    std::vector<std::string> own_hosts{};  // the host's addresses; used only if `host` is empty
    bool is_host_foreign = false;
    ListenersAt listeners_at{};  // identifies this host's sockets at an address; may be null
    bool is_in_service = false;  // true if an earlier `put_back` has ended the drain
  };

  // A message for the operator. The same message is never reported twice.
  struct Note {
    std::string text;
    bool is_warning = false;
  };
  // Reported before the drain begins, if no earlier run has left an instance drained.
  struct FoundInService {};
  using Value = void;
  using Fact = std::variant<Note, FoundInService, machine::Outage, machine::OutageOver,
                            machine::Ended<void>>;
  using Action = std::variant<machine::SendTxn, machine::StartWatch, Fact>;

  explicit DrainMachine(Config config);

  // Returns a DrainMachine that keeps the host drained during the upgrade. Call this once the goal
  // `drain` or `keep` is reached. The result remembers the instances found so far, so after a wipe
  // of the store it drains them even before they register again.
  DrainMachine keeper() const;

  void start(machine::Clocks clocks) { proceed(clocks.now); }
  void give_up(machine::Clocks clocks, bool cancelled);
  void on_txn(machine::Clocks clocks, std::uint64_t request, const Result<TxnResult>& response);
  void on_watch(machine::Clocks clocks, machine::WatchId id, const WatchNotice& notice);
  void on_timer(machine::Clocks clocks);

  std::vector<Action> take_actions();
  Instant timer() const { return proceed_at_; }

  // Lists the instances that were drained or put back, as in "web/web-3, api/api-3".
  std::string instances() const;
  // Returns whether the host has any instance to drain, or any leadership to hand over.
  bool has_found_anything() const;
  std::vector<std::string> instances_to_await() const { return survey_.instances_to_await(); }
  // After `put_back`, returns the override keys of the drained instances that are up again.
  const std::vector<std::string>& returned_instances() const { return returned_; }
  // Returns whether a target was skipped because the user lacks a permission.
  bool lacks_permission() const { return lacks_permission_; }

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
  // A key prefix that is read and watched to find the instances and candidates to drain.
  struct Source {
    std::string prefix{};
    std::string unread_from{};  // the first key of the next page, or empty once all keys are read
    std::int64_t revision = 0;  // the survey has seen all changes up to this revision
    bool is_watched = false;
  };

  // How the instances of one service have changed since the drain began.
  struct Turnover {
    std::vector<std::string> gone{};  // the vanished instances, named by DrainTarget::text()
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
  void on_fenced(const TxnResult& response);
  void on_page(const GetResult& page);
  void on_election(machine::Clocks clocks, const TxnResult& response);
  void on_leaders(const TxnResult& response);
  void on_reading(Instant now, Request request, const TxnResult& response);
  void inherit(Instant now, const TxnResult& response);
  void await(Instant now, const TxnResult& response, const rollout::Holder& permit);
  bool has_restarted(const KeyValue& instance);
  void wait_for(Instant now, const std::string& instance, bool is_overdue,
                const char* trouble = "was not up");
  void await_again(Instant now);
  void edit(Instant now, const TxnResult& response);
  std::string drained_value(const DrainTarget& target, const KeyValue& stored) const;
  std::string restored_value(const DrainTarget& target, const TxnResult& response,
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

  // These fields record the progress of each step, in the order of the steps. Steps may repeat.
  std::optional<std::int64_t> fenced_at_{};  // the receipt's revision, once it has been rewritten
  std::int64_t surveyed_from_ = 0;           // the store's revision before the sources were read
  bool is_surveyed_ = false;                 // true once all sources have been read
  std::size_t inherited_ = 0;  // the number of targets that have inherited other rollouts' drains
  std::size_t awaited_ = 0;    // the number of targets that `put_back` has finished waiting for
  std::size_t edited_ = 0;     // the number of targets whose drain has been written or removed
  std::size_t settled_ = 0;    // the number of targets that need no further hand-over
  std::optional<Instant> settled_by_{};    // the deadline for the hand-overs
  std::optional<Instant> drained_at_{};    // the end of the drain time
  std::optional<Instant> awaits_until_{};  // `put_back` waits at least until this time
  // Maps each service to its vanished and new instances, among the targets checked so far.
  std::map<std::string, Turnover> turnover_{};
  bool needs_instance_ = false;          // true if any of the awaited targets must be up
  std::vector<std::string> returned_{};  // the keys of the drained instances that are up again
  Instant pass_began_{};                 // when the current pass over the targets began
  std::optional<Instant> up_since_{};    // since when all instances have been up without a break
  std::map<std::string, std::set<std::string>> lives_{};  // by key; see has_restarted()
  bool has_crashed_ = false;  // true if an instance has restarted in service

  Request pending_ = Request::none;
  std::size_t paged_source_ = 0;  // the index of the source that is being read
  // The next two fields describe the target whose drain is being written or removed.
  std::string new_value_{};
  bool has_instance_ = false;
  std::vector<std::string> changed_{};
  std::set<std::string> notes_{};
  bool lacks_permission_ = false;
  bool has_ended_ = false;
  bool in_outage_ = false;
  Backoff backoff_ = machine::kRetryBackoff;
  Instant proceed_at_ = Instant::max();
  std::vector<Action> actions_{};
};

}  // namespace conclave::runner
