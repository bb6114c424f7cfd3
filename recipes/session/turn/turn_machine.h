#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/session/turn/queue_entries.h"
#include "conclave/session/turn/turn_config.h"
#include "conclave/store/store.h"
#include "conclave/store/types.h"

namespace conclave::session {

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
// - The fast path does without these watches until it settles (claim_machine.h). Meanwhile it
//   follows a watch that the session keeps. The first few in line follow the whole queue, whose
//   events are ordered, and take the turn without a read once every older contender has gone and
//   their own key has not. The others follow their predecessor, and read. ../README.md says why
//   late events do no harm.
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
  void on_watch(Moment moment, WatchId watch, const WatchNotice& notice) override;
  void on_timer(Moment moment) override;
  void on_session_lost(const Error& reason) override;
  void release() override;

  const std::string& key() const override { return entries_.front().key; }
  bool ended_cleanly() const override;

 private:
  void send_enter(Instant now);
  // `debris`: a key to remove first; may be empty.
  void send_read(Instant now, const std::string& debris = {});
  void on_answer(Moment moment, const Result<TxnResult>& answer) override;

  void on_entered(Moment moment, const Result<TxnResult>& answer);
  void on_refused_entry(Moment moment, const TxnResult& answer);
  void on_read(Moment moment, const Result<TxnResult>& answer);
  void settle_abandoned(const Result<TxnResult>& answer) override;
  bool remove_earlier_keys(const TxnResult& answer);
  void decide(Moment moment, QueueEntries::Reads pages);
  void grant(Instant now);
  void taken_away(Moment moment, QueueEntry& entry, bool overwritten);
  void remove_keys();
  void remove_own_keys();
  void leave(Error error) override;
  void end(Error error);

  void wait_behind(Instant now, QueueEntry& entry, const KeyValue& ahead, const GetResult& page);
  void follow(const QueueEntry& entry, const GetResult& page);
  void on_followed(Moment moment, const WatchNotice& notice);
  void judge(Moment moment, GetResult older, const std::vector<Event>& events);
  void settle(Instant now);
  void watch_predecessor();
  // `after`: the revision of an answer that has shown the own keys.
  void watch_own(std::int64_t after);
  void stop_own_watches();

  TurnConfig config_;
  QueueEntries entries_;
  std::string awaited_prefix_;        // of the predecessor's queue; only a reader needs it
  bool plain_entry_;                  // enter even if there may be others
  bool uncertain_ = false;            // an entering transaction was sent and not answered
  std::int64_t create_revision_ = 0;  // of our keys; 0: not known to exist
  bool lost_ = false;                 // ClaimLost has been reported

  std::string predecessor_;
  std::int64_t read_revision_ = 0;  // of the last answer
  std::optional<GetResult> older_;  // all older keys, while it follows the whole queue
  bool granted_unread_ = false;     // events alone have shown the turn
  bool spoilt_ = false;             // its keys are not fit for another contender
};

}  // namespace conclave::session
