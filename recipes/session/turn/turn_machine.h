#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/store/store.h"
#include "conclave/store/types.h"

namespace conclave::session {

// How many names one contender may take. Stores allow 128 operations in a transaction.
constexpr std::size_t kMostNames = 32;

struct TurnConfig {
  std::string name;
  std::string kind;   // "lock", "elect"
  std::string value;  // of the key
  LeaseId lease = 0;
  std::uint64_t nonce = 0;
  // Take the turn only if nobody holds or waits; else end with would_block.
  bool only_if_free = false;
  Instant deadline = Instant::max();  // of the wait
  bool shared = false;                // a reader; `value` has to say so (turn_key.h)
  std::vector<std::string> also{};    // further names, to be held together with `name`
  std::string enters_with{};          // if set: ends with mismatch unless this key exists

  // `name` and `also`, each once.
  std::vector<std::string> names() const;
};

// The state machine of one contender in the queue of a lock or an election.
//
// The queue is the keys directly below "<name>/" in the order of their create revisions; the lowest
// has the turn. etcd's concurrency package uses the same queue, so its users wait in line with
// ours.
//
// - The contender enters with one transaction that creates its key if that is absent and else reads
//   it. So the transaction can be repeated when its answer was lost.
// - It watches its predecessor's key and its own. Events of two watches come in no common order, so
//   the end of the predecessor says nothing about the own key. The contender then reads both in one
//   linearizable transaction, and takes the turn only if the session is still valid when it looks
//   at the answer.
// - A key without a lease is no contender: it would not be removed when its client dies. If it has
//   the form of our own keys, the contender removes it before it takes the turn; others it passes
//   over.
// - It leaves by asking the session to remove its key (key_removal.h).
// - A reader passes over other readers, so its predecessor is the nearest writer ahead.
// - For several names, the one transaction creates a key in each queue. So all queues agree on the
//   order of two contenders, each waits only for older ones, and none can wait in a circle. If a
//   holder loses one key, it keeps the others until release(): it may still be at work under them.
class TurnMachine final : public ClaimMachine {
 public:
  static constexpr WatchId kOwnKey{0};
  static constexpr WatchId kPredecessor{1};

  explicit TurnMachine(TurnConfig config);

  void start(Moment moment) override;
  void on_txn(Moment moment, std::uint64_t request, const Result<TxnResult>& answer) override;
  void on_watch(Moment moment, WatchId watch, const WatchNotice& notice) override;
  void on_timer(Moment moment) override;
  void on_session_lost(const Error& reason) override;
  void cancel() override;
  void release() override;

  std::vector<ClaimAction> take_actions() override;
  Instant timer() const override;

  Phase phase() const override { return phase_; }
  const std::string& key() const override { return seats_.front().key; }

 private:
  // The contender's part in one queue.
  struct Seat {
    std::string name;
    std::string prefix;
    std::string key;
    WatchId watch;
    // For a reader: the keys between this create revision and its own are readers. 0: not known.
    std::int64_t horizon = 0;
    bool watched = false;
    bool gone = false;  // somebody else has deleted or overwritten the key
  };
  // One result of a read for each seat.
  using Reads = std::span<const OpResult>;

  bool is_ahead(const Seat& seat, const KeyValue& kv) const;
  const KeyValue* find_ahead(const Seat& seat, const GetResult& page) const;
  bool underway() const { return phase_ == Phase::entering || phase_ == Phase::waiting; }
  void send(Instant now, Txn txn);
  void send_enter(Instant now);
  // `debris`: a key to remove first; may be empty.
  void send_read(Instant now, const std::string& debris = {});
  Get read_predecessor(const Seat& seat, std::int64_t below) const;
  // Empty if the answer has no such results from `first` on.
  Reads reads_at(const TxnResult& answer, std::size_t first) const;
  // That of our keys, from an entry that has found them; 0: there are none.
  std::int64_t found_revision(const TxnResult& answer) const;
  void retry(Instant now, const Error& error);

  void on_entered(Moment moment, const Result<TxnResult>& answer);
  void on_refused_entry(Moment moment, const TxnResult& answer);
  void on_read(Moment moment, const Result<TxnResult>& answer);
  void settle_abandoned(const Result<TxnResult>& answer);
  void decide(Moment moment, std::int64_t revision, Reads pages);
  void wait_behind(Seat& seat, const KeyValue& ahead, std::int64_t revision);
  void watch_own(std::int64_t after);
  void stop_own_watches();
  void grant();
  void taken_away(Moment moment, Seat& seat, bool overwritten);
  void remove_keys();
  void remove_own_keys();
  void end(Error error);

  TurnConfig config_;
  std::vector<Seat> seats_;
  std::string awaited_prefix_;  // of the predecessor's queue; only a reader needs it
  Phase phase_ = Phase::idle;
  bool plain_entry_;        // enter even if there may be others
  bool uncertain_ = false;  // an entering transaction was sent and not answered
  bool answered_ = false;   // the store has answered the last request
  Error last_error_{Errc::unavailable, "no answer from the store"};
  std::int64_t create_revision_ = 0;  // of our keys; 0: not known to exist
  bool lost_ = false;                 // ClaimLost has been reported
  // Keys of nested names may sort between ours and the predecessor's, so a read fetches several.
  std::int64_t page_size_ = 4;
  std::uint64_t request_ = 0;  // the id of the latest request
  bool pending_ = false;       // its answer has not come yet
  Instant retry_at_ = Instant::max();
  Backoff backoff_ = machine::kRetryBackoff;
  std::vector<ClaimAction> actions_;
};

}  // namespace conclave::session
