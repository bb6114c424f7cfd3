#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "conclave/base/backoff.h"
#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/election/standing/entry_writer.h"
#include "conclave/election/standing/picture_reader.h"
#include "conclave/election/standing/role.h"
#include "conclave/election/standing/succession.h"
#include "conclave/session/turn/claim_machine.h"
#include "conclave/session/turn/turn_machine.h"

namespace conclave::election {

struct CandidateConfig {
  std::string name{};
  std::string value{};
  HolderInfo process{};
  Rank rank = 0;
  bool changing = false;  // the rank is not fixed
  bool preempts = false;
  Duration patience = std::chrono::seconds(2);  // see Preemption
  bool healthy = true;
  bool awaits_rank = false;  // it stands only after the first set_rank()
  // An earlier process has left a demotion undone; it stands only after Report::demoted.
  bool inherits_demotion = false;
  bool opens_sessions = true;  // otherwise it has one, and ends with it
  bool stays = false;          // it stands again after a term
  bool follows = false;        // it is told who leads
  bool needs_entry = false;    // otherwise it stands as a stranger if the store refuses the entry
  bool outlasts_refusals = false;  // otherwise one before its first place in the queue ends it
  // The term ends this long before the session's validity does.
  Duration stop_margin{};
  // Both are about the first term.
  bool only_if_free = false;
  Instant deadline = Instant::max();
  Announcement as_leader{};
  Announcement as_follower{};
};

// What the machine asks of its host, each with the function that takes the result.
struct OpenSession {};  // on_opened(), and later on_session_lost()
struct CloseSession {   // on_session_lost()
  Error reason;
};
struct Enter {  // on_waiting(), on_turn(), and later on_turn_lost()
  session::TurnConfig turn;
};
struct Leave {};  // on_left(); nothing else of that turn is told any more
// A fault that the candidate waits out.
struct Trouble {
  Error error;
};
// The candidate has left the queue for good.
struct Finished {
  std::optional<Error> error{};           // why it has not led, or could not leave
  std::optional<StopReason> last_term{};  // how its only term has ended, or its last
  bool demotion_due = false;
  std::string entry_key{};  // for the host to remove
};
using CandidateAction = std::variant<machine::SendGet, machine::SendTxn, machine::StartWatch,
                                     machine::StopWatch, machine::SendRevoke, OpenSession,
                                     CloseSession, Enter, Leave, Order, Trouble, Finished>;

// All decisions of a candidate that takes part: when it stands, passes the turn on, leads, stops,
// hands over, follows and preempts. Each input changes the state, and advance() then does whatever
// has become due.
class CandidateMachine {
 public:
  using Moment = session::Moment;
  // `id` is drawn at random for each session.
  struct Link {
    LeaseId lease = 0;
    std::uint32_t id = 0;
  };

  explicit CandidateMachine(CandidateConfig config);

  void set_healthy(Moment moment, bool healthy);
  void set_rank(Moment moment, Rank rank);
  void on_report(Moment moment, Report report);
  void quit(Moment moment);

  void on_opened(Moment moment, const Result<Link>& link);
  void on_session_lost(Moment moment, const Error& reason);
  void on_waiting();
  void on_turn(Moment moment, const Result<Fence>& turn);
  void on_turn_lost(Moment moment);
  void on_left(Moment moment, const Result<void>& left);

  void on_get(Moment moment, std::uint64_t request, const Result<GetResult>& answer);
  void on_txn(Moment moment, std::uint64_t request, const Result<TxnResult>& answer);
  void on_watch(Moment moment, machine::WatchId watch, const WatchNotice& notice);
  // A lease that was not revoked expires.
  void on_revoke(Moment, const Result<void>&) {}
  // Also starts it.
  void on_timer(Moment moment);

  std::vector<CandidateAction> take_actions();
  Instant timer() const;

 private:
  // Where its key is. `deciding`: it has the turn, and reads whether to keep it. `giving`: it has
  // the turn and will not lead, and reads who is to get it.
  enum class Seat : std::uint8_t { out, waiting, deciding, holding, giving, leaving };
  // What its service does. `withdrawing`: it is being taken out of the registry. `failing`: a
  // demotion has failed, and is being repeated.
  enum class Role : std::uint8_t { idle, promoting, leading, withdrawing, stopping, failing };

  // candidate_machine.cc: session, queue and entry
  void advance(Moment moment);
  void keep_session(Moment moment);
  void end_former_sessions(Instant now);
  void steer_seat(Moment moment);
  void enter();
  void decide(Moment moment);
  void give(Moment moment);
  void leave();
  void send(Instant now, Txn txn);
  void on_own_txn(Instant now, const Result<TxnResult>& answer);
  void publish(Moment moment);
  void read(Instant now);
  void refused(const Error& error);
  void tell(const Error& error);
  void end(std::optional<Error> error);
  // Whether `when` has come; if not, the machine wakes then.
  bool has_come(Instant now, Instant when);
  bool may_send(Instant now) { return !sending_ && has_come(now, send_at_); }
  bool is_fit() const;
  std::string hindrance() const;
  Rank rank() const { return demerit_until_ ? std::nullopt : config_.rank; }
  const Picture* own_picture() const;

  // candidate_role.cc: the service, and requests
  void lead(Moment moment);
  void steer_role(Moment moment);
  std::optional<StopReason> reason_to_stop(Moment moment);
  void begin_stop(Instant now, StopReason reason);
  void finish_withdrawal(Instant now);
  void on_demoted(Instant now);
  void answer_request(Instant now);
  bool is_asked() const;
  void follow();
  void preempt(Instant now);
  Shown shown() const;

  CandidateConfig config_;
  Keys keys_;
  PictureReader reader_;
  Preemption preemption_;
  std::vector<CandidateAction> actions_;
  Instant wake_at_ = Instant::max();

  bool opening_ = false;
  Instant open_at_{};
  std::optional<Link> link_;
  std::optional<EntryWriter> writer_;  // of this session, unless the store refuses the entry
  std::uint64_t writer_request_ = 1;   // the latest of any writer
  bool takes_part_ = true;
  bool established_ = false;  // it has been in the queue
  bool answered_ = false;     // the store has answered the writer in this session
  std::string told_;          // the last trouble
  std::string watched_announcement_;
  // The store is a backup with the same cluster id. It has this session's lease, and perhaps its
  // keys of earlier terms, which nothing but the session's end would remove.
  bool went_back_ = false;
  std::int64_t read_revision_ = 0;     // of this session's latest picture
  std::optional<LeaseId> lost_lease_;  // of the term that is being demoted

  Seat seat_ = Seat::out;
  std::uint32_t entries_ = 0;
  std::string key_;
  Fence fence_;
  Instant enter_at_{};
  Instant give_by_ = Instant::max();
  bool passes_ = false;   // it gives the turn away without having led
  bool resumes_ = false;  // it keeps the turn after a hand-over that was cancelled
  Mark ready_;

  std::uint64_t request_ = 0;  // even; of giving, and of making and answering requests
  bool sending_ = false;
  bool is_full_ = false;
  Instant send_at_{};
  Backoff send_backoff_ = machine::kRetryBackoff;

  Role role_ = Role::idle;
  StopReason reason_ = StopReason::quit;
  std::optional<StopReason> last_term_;
  Instant withdraw_by_{};
  std::int64_t dismissed_request_ = 0;  // the revision of a request that is cancelled
  Backoff rests_{std::chrono::seconds(1), std::chrono::seconds(30)};
  std::optional<Instant> demerit_until_;  // its promotion has failed, so it ranks last
  bool was_ill_ = false;
  std::optional<Order> followed_;  // the last order to follow
  bool is_follower_ = false;       // the service has carried one out

  bool ending_ = false;
  bool finished_ = false;
  std::optional<Error> error_;
};

}  // namespace conclave::election
