#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/machine/actions.h"
#include "conclave/runner/pinned_run.h"
#include "conclave/semaphore/entries.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/store/store.h"

namespace conclave::runner {

// The facts that a PinMachine reports. After PinTaken and PinRecorded it does nothing more.

// The store shows the permit. Comes the first time, and whenever `run` has changed.
struct PinHeld {
  PinnedRun run;
  std::optional<std::string> checkpoint{};  // the store's, if the machine was given none
};
// The store had lost the permit, and has it again.
struct PinReinstated {};
// A request has failed, and will be repeated.
struct PinTrouble {
  Error error;
};
// The store knows all that the machine does.
struct PinInStep {};
// The permit is no longer this machine's: the command must end.
struct PinTaken {
  std::string why;
};
// The store has the run's result.
struct PinRecorded {};

using PinFact = std::variant<PinHeld, PinReinstated, PinTrouble, PinInStep, PinTaken, PinRecorded>;
using PinAction = std::variant<machine::SendTxn, machine::StartWatch, machine::StopWatch, PinFact>;

// Keeps the store in step with a pinned permit, from its admission to its result. It needs no
// session, and no outage ends it. machine/driver.h explains machines.
//
// It reads the permit's keys every second, since a store that was wiped or restored need not end a
// watch. If the holder's key is gone, the receipt tells why: the admission has written both, and
// nobody but this machine deletes the receipt.
//
//   holder   receipt
//   there    there     held: bring the run and its checkpoint up to date, or record the result
//   gone     there     an operator has released it, or another machine has taken it over
//   any      gone      the store has lost it: put it back, even above the limit, since the command
//                      is at work. Only a newer permit with the same id prevails.
class PinMachine {
 public:
  // `process` describes this process. `checkpoint`: the one on this machine, if there is one.
  PinMachine(PinnedRun run, HolderInfo process, std::optional<std::string> checkpoint);

  void start(session::Moment moment) { look(moment.now); }
  void set_checkpoint(session::Moment moment, std::string bytes);
  // `result` must not be a pause.
  void finish(session::Moment moment, RunResult result);

  void on_txn(session::Moment moment, std::uint64_t request, const Result<TxnResult>& answer);
  void on_watch(session::Moment moment, const WatchNotice& notice);
  void on_timer(session::Moment moment);

  std::vector<PinAction> take_actions();
  Instant timer() const { return look_at_; }

 private:
  enum class Asked : std::uint8_t { look, update, checkpoint, reinstatement, result };
  struct Seen {
    std::int64_t revision = 0;
    std::optional<KeyValue> limit{};
    std::optional<KeyValue> checkpoint{};
    std::optional<semaphore::Run> run{};
    std::optional<semaphore::Holder> holder{};  // with our id, whoever's it is
    std::int64_t run_revision = 0;
    bool receipt = false;
  };

  void send(Instant now, Asked asked, Txn txn);
  void look(Instant now);
  std::optional<Seen> read(const TxnResult& answer) const;
  void decide(session::Moment moment, const Seen& seen);
  void note_held(const Seen& seen, const semaphore::Holder& holder);
  void keep(session::Moment moment, const Seen& seen);
  void record(Instant now, const Seen& seen, const RunResult& result);
  void copy_checkpoint(Instant now, const Seen& seen);
  bool is_recorded(const Seen& seen) const;
  void reinstate(Instant now, const Seen& seen);
  Txn while_held(const Seen& seen) const;
  void end(PinFact fact);

  PinnedRun run_;
  HolderInfo process_;
  semaphore::Keys keys_;
  std::optional<std::string> checkpoint_;
  // The revision of the store's checkpoint: as we have written it, and as last seen.
  std::optional<std::int64_t> copied_revision_{};
  std::int64_t checkpoint_revision_ = 0;
  Instant copy_at_{};
  bool told_held_ = false;
  bool maybe_recorded_;  // a request with the result may have been carried out
  bool watching_ = false;
  bool look_again_ = false;  // something has changed while a request was under way
  bool pending_ = false;
  bool ended_ = false;
  Asked asked_ = Asked::look;
  std::uint64_t request_ = 0;
  Instant look_at_ = Instant::max();
  std::vector<PinAction> actions_;
};

}  // namespace conclave::runner
