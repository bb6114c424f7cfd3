#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/random.h"
#include "conclave/machine/actions.h"
#include "conclave/rollout/entries.h"
#include "conclave/rollout/facts.h"
#include "conclave/rollout/windows.h"

namespace conclave::rollout {

// Asks for a permit, until it has one or is refused.
//
// It reads the rollout, takes one step, and reads again; an event only makes it read. The queues
// are the semaphore's: the first of each zone goes to the gate, and the first there is admitted.
// Everybody watches the plan, and besides
//
//   behind another host               that host's key
//   first in a zone that is full      the permits of the zone
//   first at the gate                 all that admission depends on
//   held, or the window is closed     nothing: it is in no queue, and has no lease
//
// The queues only give order, and keep hosts from racing. The admission's own compares keep the
// promises, so the machine need not know whether its lease is still valid.
class AskMachine {
 public:
  using Action = std::variant<machine::SendTxn, machine::SendGrant, machine::SendRenew,
                              machine::SendRevoke, machine::StartWatch, machine::StopWatch, Fact>;

  // `seed` must differ for all requests. Not `waits`: any obstacle is a refusal.
  AskMachine(const std::string& rollout, RolloutRequest request, bool waits, std::uint64_t seed);

  void start(Present present);
  void give_up(Present present, bool cancelled);

  void on_txn(Present present, std::uint64_t request, const Result<TxnResult>& answer);
  void on_grant(Present present, const Result<Grant>& answer);
  void on_renew(Present present, const Result<Renewal>& answer);
  void on_revoke(Present present, const Result<void>& answer);
  void on_watch(Present present, machine::WatchId id, const WatchNotice& notice);
  void on_timer(Present present);

  std::vector<Action> take_actions() { return std::exchange(actions_, {}); }
  Instant timer() const;

 private:
  enum class Asked : std::uint8_t { nothing, look, lease, step, note, admission };
  // This host in one queue.
  struct Place {
    bool taken = false;
    std::string ahead{};  // the key before ours, or the last one if we are not in the queue
  };
  struct Sight {
    View view;
    Place gate;
    Place zone;
    std::vector<RolloutRefusal> obstacles{};

    const RolloutRefusal* find(RolloutReason reason) const;
  };

  void look(Present present);
  void send(Present present, Asked asked, Txn txn);
  void take_look(Present present, const TxnResult& answer);
  void decide(Present present, Sight& sight);
  void stay_outside(Present present, const Sight& sight);
  void queue_up(Present present, const Sight& sight);
  void enter(Present present, const View& view, const std::string& queue, std::string& key);
  void admit(Present present, const View& view);
  void rest(Present present, const Sight& sight, const std::string& watched, bool leads);
  void watch(std::size_t slot, const std::string& key, std::int64_t revision);
  void tell_waiting(Present present, const Sight& sight);
  void trouble(Present present, const Error& error);
  void untroubled();
  void drop_lease(Present present);
  Result<RolloutAdmission> answer_without_permit() const;
  void end(Present present, Result<RolloutAdmission> answer);

  Keys keys_;
  RolloutRequest request_;
  bool waits_;
  Random random_;
  std::string token_;
  std::string zone_queue_;  // empty: the host has no zone
  std::int64_t since_ms_ = 0;

  Asked asked_ = Asked::nothing;
  std::uint64_t request_id_ = 0;
  bool stale_ = false;  // something has changed since the latest read was sent
  bool raced_ = false;  // another host was faster, so this one queues
  bool noted_ = false;  // the note for this wait was sent, whatever came of it
  Pin admitted_{};      // what the admission under way would give
  std::int64_t admission_tally_revision_ = 0;
  bool in_doubt_ = false;  // an unanswered admission may still take effect
  std::optional<RolloutRefusal> refusal_{};
  std::optional<Error> trouble_{};
  Backoff backoff_ = machine::kRetryBackoff;
  // Since the latest read the store was away or has lost our lease, and perhaps permits, too.
  bool out_of_touch_ = false;
  Instant holders_first_until_ = Instant::min();

  LeaseId lease_ = 0;
  LeaseId renewing_ = 0;
  int revoking_ = 0;
  char rank_ = '0';  // the first character of the tickets: higher ones go first
  std::string gate_key_{};
  std::string zone_key_{};
  std::array<std::string, 2> watched_{};
  std::vector<std::string> zone_permits_{};  // the keys that fill the host's zone

  Instant look_at_ = Instant::max();
  Instant renew_at_ = Instant::max();
  Instant clock_check_at_ = Instant::max();
  std::int64_t wake_ms_ = 0;  // by the wall clock
  Instant give_up_at_ = Instant::max();
  bool cancelled_ = false;
  bool ended_ = false;
  std::optional<Ended> last_word_{};  // waits for the lease's end
  std::vector<Action> actions_{};
};

}  // namespace conclave::rollout
