#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/machine/actions.h"
#include "conclave/machine/operation.h"
#include "conclave/registry/entries.h"
#include "conclave/rollout/entries.h"

namespace conclave::runner {

// Takes the instances of a rollout's host out of service, or puts them back. This is an operation;
// see machine/operation.h.
//
// The drain is a layer on each instance's override (registry/entries.h), which names the rollout
// and the host's id. So the store remembers what has to be put back, also after a reboot or a
// failure, and an operator's own override comes out unchanged.
//
// Each operation first rewrites the permit's receipt, and all its writes compare that key. A
// delayed request of an earlier operation therefore has no effect.
//
// Errors: timed_out: the permit became overdue before all instances were up; cancelled after
// give_up(); a refusal by the store. Outages only delay it.
class DrainMachine {
 public:
  enum class Goal : std::uint8_t {
    drain,     // ends when the instances have been out of service for the drain time
    put_back,  // first waits until all of them report themselves up
    undo,      // puts them back at once, and needs no permit
    keep,      // drains them again whenever the store has lost the drain; see keeper()
  };
  // An instance that is not up yet. It is reported whenever that changes.
  struct Waiting {
    std::string instance;
  };
  // No earlier run has left an instance drained. It is reported before the drain begins.
  struct FoundInService {};
  using Value = void;
  using Fact = std::variant<Waiting, FoundInService, machine::Outage, machine::OutageOver,
                            machine::Ended<void>>;
  using Action = std::variant<machine::SendTxn, Fact>;

  // `host` is the machine's name in the instances' addresses, in its canonical form.
  DrainMachine(const std::string& rollout, const rollout::Holder& holder, std::string host,
               Goal goal, Duration drain_time);

  // For a machine that has reached the goal `drain`: the operation that keeps the same instances
  // drained during the work. It does not search for them again, because after a wipe they may not
  // have registered yet.
  DrainMachine keeper() const;

  void start(machine::Clocks clocks) { proceed(clocks.now); }
  void give_up(machine::Clocks clocks, bool cancelled);
  void on_txn(machine::Clocks clocks, std::uint64_t request, const Result<TxnResult>& answer);
  void on_timer(machine::Clocks clocks);

  std::vector<Action> take_actions() { return std::exchange(actions_, {}); }
  Instant timer() const { return proceed_at_; }

  // The instances that it has found, as "web/web-3, api/api-3".
  std::string instances() const;
  // The services whose election this machine leads. A drain would also hide the next leader, so it
  // leaves their shared entries alone.
  const std::vector<std::string>& led_services() const { return led_services_; }

 private:
  // In their order. `await` and `edit` each go through all instances. Only the goal `keep` has
  // the stage `watch`, from which it starts again without a `scan`.
  enum class Stage : std::uint8_t { fence, scan, await, watch, edit, linger, ended };
  // What one read says about the present instance and the permit.
  struct Reading {
    KeyValue instance{};
    KeyValue override_{};
    KeyValue receipt{};
    std::optional<rollout::Holder> holder{};
  };

  void proceed(Instant now);
  void send(Instant now, Txn txn);
  void on_page(Instant now, const GetResult& page);
  void on_reading(Instant now, const TxnResult& answer);
  void await(Instant now, const Reading& reading);
  void edit(Instant now, const Reading& reading);
  void next_instance(Instant now);
  bool has_own_layer(const KeyValue& override_kv) const;
  void end(Result<void> result);

  std::string holder_key_;
  std::string receipt_key_;
  std::string token_;
  std::string host_;
  std::string owner_;
  InstanceOverride drained_;
  Goal goal_;
  Duration drain_time_;

  Stage stage_ = Stage::fence;
  std::string scan_from_ = registry::registry_prefix();
  std::vector<registry::EntryName> instances_{};
  std::vector<std::string> led_services_{};
  std::size_t present_ = 0;  // the index of the instance that is awaited or edited
  // The receipt's revision when the edits began.
  std::int64_t edited_at_ = 0;
  bool is_writing_ = false;
  bool has_found_drain_ = false;
  std::string awaited_{};
  bool in_outage_ = false;
  Backoff backoff_ = machine::kRetryBackoff;
  Instant proceed_at_ = Instant::max();
  std::vector<Action> actions_{};
};

}  // namespace conclave::runner
