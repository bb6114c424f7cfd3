#include "conclave/election/standing/candidate_machine.h"

#include <algorithm>
#include <utility>

#include "conclave/election/planted_bugs.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::election {
namespace {

constexpr machine::WatchId kAnnouncementWatch{PictureReader::kWatches};
// Between two attempts at a session or a place in the queue.
constexpr Duration kPauseAfterLoss = std::chrono::milliseconds(100);
constexpr Duration kPauseAfterRefusal = std::chrono::seconds(1);
// Enough of a value to tell who a candidate is that does not stand.
constexpr std::size_t kLabelBytesMax = 200;

}  // namespace

CandidateMachine::CandidateMachine(CandidateConfig config)
    : config_(std::move(config)),
      keys_(config_.name),
      reader_(config_.name),
      preemption_(config_.patience) {
  config_.process.label = config_.value.substr(0, kLabelBytesMax);
  if (config_.name.empty()) end(Error{Errc::invalid_argument, "a name must not be empty"});
}

void CandidateMachine::advance(Moment moment) {
  if (finished_) return;
  const Instant now = moment.now;
  wake_at_ = Instant::max();
  if (demerit_until_ && has_come(now, *demerit_until_)) demerit_until_.reset();
  keep_session(moment);
  steer_role(moment);
  end_former_sessions(now);
  read(now);
  steer_seat(moment);
  follow();
  publish(moment);
  finish_withdrawal(now);
  answer_request(now);
  preempt(now);
  reader_.move_actions(actions_);
  if (ending_ && seat_ == Seat::out && (role_ == Role::idle || role_ == Role::failing)) {
    finished_ = true;
    actions_.emplace_back(Finished{.error = error_,
                                   .last_term = last_term_,
                                   .demotion_due = role_ == Role::failing,
                                   .entry_key = writer_ ? writer_->entry_key() : ""});
  }
}

bool CandidateMachine::has_come(Instant now, Instant when) {
  if (now < when) wake_at_ = std::min(wake_at_, when);
  return now >= when;
}

void CandidateMachine::end(std::optional<Error> error) {
  if (!std::exchange(ending_, true)) error_ = std::move(error);
}

void CandidateMachine::quit(Moment moment) {
  std::optional<Error> error;
  if (role_ == Role::idle && !last_term_) {
    error = Error{Errc::cancelled, "the wait for " + config_.name + " was cancelled"};
  }
  end(std::move(error));
  give_by_ = std::min(give_by_, moment.now + kPauseAfterRefusal);
  advance(moment);
}

void CandidateMachine::tell(const Error& error) {
  if (std::exchange(told_, error.message) != error.message) actions_.emplace_back(Trouble{error});
}

// A candidate that is at work waits for whatever the store refuses; a new one ends.
void CandidateMachine::refused(const Error& error) {
  const bool waits = established_ || config_.outlasts_refusals ||
                     (machine::is_store_full(error) && config_.opens_sessions);
  if (waits) return tell(error);
  end(error);
}

void CandidateMachine::keep_session(Moment moment) {
  if (ending_) return;
  // A turn that waits has the deadline itself, and knows whether the store has answered.
  if (config_.deadline != Instant::max() && seat_ != Seat::waiting &&
      has_come(moment.now, config_.deadline)) {
    const bool is_away = !link_ || (takes_part_ && !answered_);
    return end(is_away
                   ? Error{Errc::unavailable, told_.empty() ? "no answer from the store" : told_}
                   : Error{Errc::timed_out, "the wait for " + config_.name + " timed out"});
  }
  if (link_ || opening_ || !has_come(moment.now, open_at_)) return;
  opening_ = true;
  actions_.emplace_back(OpenSession{});
}

// The store may still have the key of the term, which keeps the others back until the demotion.
void CandidateMachine::end_former_sessions(Instant now) {
  const bool has_stopped = role_ == Role::idle || role_ == Role::failing;
  if (!has_stopped && !CONCLAVE_PLANTED(revokes_undemoted)) return;
  if (const std::optional<LeaseId> lease = std::exchange(lost_lease_, std::nullopt)) {
    actions_.emplace_back(machine::SendRevoke{*lease, now + machine::kRequestTimeout});
  }
  if (went_back_) {
    actions_.emplace_back(
        CloseSession{{Errc::session_lost, "the store has gone back, as after a restore"}});
  }
}

void CandidateMachine::on_opened(Moment moment, const Result<Link>& link) {
  opening_ = false;
  if (link) {
    link_ = *link;
    answered_ = false;
    reader_.want(moment.now, PictureReader::Interest::none);
    if (takes_part_) {
      writer_.emplace(keys_, keys_.entry(link->lease, link->id), link->lease, config_.as_leader,
                      config_.as_follower, writer_request_);
    }
  } else if (machine::is_transient(link.error().code)) {
    tell({Errc::unavailable, link.error().message, link.error().reason});
    open_at_ = moment.now + kPauseAfterLoss;
  } else {
    refused(link.error());
    open_at_ = moment.now + kPauseAfterRefusal;
  }
  advance(moment);
}

void CandidateMachine::on_session_lost(Moment moment, const Error& reason) {
  // Of those that are lost during a demotion only the first has a key.
  if (config_.opens_sessions && link_ && !lost_lease_) lost_lease_ = link_->lease;
  went_back_ = false;
  read_revision_ = 0;
  // The store may be another one by now, so picture and watches begin anew, as with each session.
  reader_.want(moment.now, PictureReader::Interest::none);
  link_.reset();
  writer_.reset();
  sending_ = false;
  seat_ = Seat::out;
  open_at_ = moment.now + kPauseAfterLoss;
  const Error error{Errc::session_lost, reason.message, reason.reason};
  if (config_.opens_sessions) {
    tell(error);
  } else {
    end(error);
  }
  advance(moment);
}

bool CandidateMachine::is_fit() const {
  const bool inherits = config_.inherits_demotion && !CONCLAVE_PLANTED(ignores_inherited_demotion);
  return config_.healthy && !config_.awaits_rank && !inherits && !ending_ && !went_back_;
}

std::string CandidateMachine::hindrance() const {
  if (role_ == Role::failing || config_.inherits_demotion) return "its demotion fails";
  if (!config_.healthy) return "not healthy";
  if (config_.awaits_rank) return "its priority is not known yet";
  return {};
}

const Picture* CandidateMachine::own_picture() const {
  const Picture* picture = reader_.picture();
  return picture != nullptr && picture->is_head(key_) ? picture : nullptr;
}

void CandidateMachine::steer_seat(Moment moment) {
  const bool fit = is_fit();
  switch (seat_) {
    case Seat::out: {
      const bool is_free =
          role_ == Role::idle || (role_ == Role::failing && CONCLAVE_PLANTED(stands_undemoted));
      const bool is_known = link_ && (!writer_ || writer_->has_entry());
      if (fit && is_free && is_known && has_come(moment.now, enter_at_)) enter();
      return;
    }
    case Seat::waiting:
      if (!fit) leave();
      return;
    case Seat::deciding:
      return fit ? decide(moment) : leave();
    case Seat::holding:
      // After a hand-over that failed it keeps the turn, since its service may still be the master.
      if (role_ == Role::failing && reason_ != StopReason::hand_over) leave();
      return;
    case Seat::giving:
      return give(moment);
    case Seat::leaving:
      return;
  }
}

void CandidateMachine::enter() {
  const Link link = link_.value();
  session::TurnConfig turn;
  turn.name = config_.name;
  turn.kind = "elect";
  turn.value = config_.value;
  turn.lease = link.lease;
  turn.nonce = (std::uint64_t{link.id} << 32) | ++entries_;
  turn.only_if_free = config_.only_if_free;
  turn.deadline = config_.deadline;
  // A late grant can bring back the lease of an ended session, and a late request then the key.
  // Without its entry that would pass for a stranger's, whom others follow at once.
  if (writer_) turn.enters_with = writer_->entry_key();
  const std::string former_key =
      std::exchange(key_, session::contender_key(turn.name, turn.lease, turn.kind, turn.nonce));
  // The last key may have gone by a restore; a write finds that out.
  if (writer_ && keys_.entry_of(former_key) == writer_->entry_key()) writer_->doubt();
  seat_ = Seat::waiting;
  resumes_ = false;
  actions_.emplace_back(Enter{std::move(turn)});
}

void CandidateMachine::on_waiting() {
  established_ = true;
  told_.clear();
}

void CandidateMachine::on_turn(Moment moment, const Result<Fence>& turn) {
  if (seat_ != Seat::waiting) return;
  if (turn) {
    on_waiting();
    fence_ = *turn;
    seat_ = Seat::deciding;
    if (takes_part_) reader_.refresh(moment.now);
    return advance(moment);
  }
  seat_ = Seat::out;
  const Error& error = turn.error();
  // mismatch: the entry is gone. not_held: the turn has gone to somebody behind it.
  if (error.code == Errc::mismatch && writer_) writer_->doubt();
  if (error.code == Errc::session_lost || error.code == Errc::mismatch) {
    enter_at_ = moment.now + kPauseAfterLoss;
  } else if (error.code != Errc::not_held || !(takes_part_ || config_.stays)) {
    enter_at_ = moment.now + kPauseAfterRefusal;
    if (config_.stays || machine::is_store_full(error)) {
      refused(error);
    } else {
      end(error);
    }
  }
  advance(moment);
}

void CandidateMachine::decide(Moment moment) {
  Mark given;
  if (takes_part_) {
    const Picture* picture = own_picture();
    if (picture == nullptr) {
      if (reader_.picture() != nullptr) leave();
      return;
    }
    const bool keeps = resumes_ || (picture->given && !CONCLAVE_PLANTED(passes_given_turn));
    if (is_asked() || (!keeps && better_than(*picture, rank()) != nullptr)) {
      seat_ = Seat::giving;
      passes_ = true;
      give_by_ = Instant::max();
      return give(moment);
    }
    given = picture->given.value_or(Mark{});
  }
  // The store has just answered, so a renewal that is overdue comes soon.
  if (!moment.session_valid() || moment.now + config_.stop_margin >= moment.valid_until) {
    has_come(moment.now, moment.now + kPauseAfterLoss);
    return;
  }
  if (!resumes_) ready_ = {.key = key_, .by_operator = given.by_operator, .round = given.round};
  lead(moment);
}

// Once a transaction that gives the turn away may be under way, the candidate never leads on this
// key: the transaction could arrive in the middle of its term.
void CandidateMachine::give(Moment moment) {
  if (has_come(moment.now, give_by_)) return leave();
  if (reader_.picture() == nullptr || !may_send(moment.now)) return;
  const Picture* picture = own_picture();
  if (picture == nullptr) return leave();
  const Mark* request = is_asked() ? picture->pending_request() : nullptr;
  const Place* successor = request != nullptr ? picture->find(request->to)
                           : passes_          ? better_than(*picture, rank())
                                              : nullptr;
  if (successor == nullptr) return leave();
  std::optional<Mark> mark;
  if (!is_full_) mark = request != nullptr ? *request : Mark{};
  send(moment.now, giving_txn(keys_, *picture, *successor, std::move(mark)));
}

void CandidateMachine::leave() {
  seat_ = Seat::leaving;
  actions_.emplace_back(Leave{});
}

void CandidateMachine::on_turn_lost(Moment moment) {
  seat_ = Seat::out;
  advance(moment);
}

void CandidateMachine::on_left(Moment moment, const Result<void>& left) {
  if (seat_ != Seat::leaving) return;
  seat_ = Seat::out;
  // After a hand-over the key is gone already.
  if (!left && ending_ && !error_ && last_term_ != StopReason::hand_over) error_ = left.error();
  advance(moment);
}

void CandidateMachine::send(Instant now, Txn txn) {
  sending_ = true;
  request_ += 2;
  actions_.emplace_back(machine::SendTxn{request_, std::move(txn), now + machine::kRequestTimeout});
}

// Whatever has come of it, the next step follows from a new picture.
void CandidateMachine::on_own_txn(Instant now, const Result<TxnResult>& answer) {
  sending_ = false;
  const bool was_full = std::exchange(is_full_, !answer && machine::is_store_full(answer.error()));
  if (answer) {
    send_backoff_.reset();
  } else {
    if (was_full || !is_full_) send_at_ = now + send_backoff_.next();
    if (!machine::is_transient(answer.error().code)) {
      tell(answer.error());
      // The ordinary order is better than no leader.
      if (seat_ == Seat::giving && !is_full_) leave();
    }
    if (seat_ == Seat::giving && passes_ && CONCLAVE_PLANTED(leads_after_unanswered_pass)) {
      seat_ = Seat::deciding;
      resumes_ = true;
      ready_ = {.key = key_};
    }
  }
  reader_.refresh(now);
}

void CandidateMachine::publish(Moment moment) {
  const Shown role = writer_ ? shown() : Shown{};
  const std::string announced = role.role == Shown::Role::leader     ? config_.as_leader.key
                                : role.role == Shown::Role::follower ? config_.as_follower.key
                                                                     : std::string();
  if (announced != watched_announcement_ && !watched_announcement_.empty()) {
    watched_announcement_.clear();
    actions_.emplace_back(machine::StopWatch{kAnnouncementWatch});
  }
  if (!writer_) return;
  // Somebody may delete what a candidate has written. The writer's revision rises with each repair.
  const Picture* picture = reader_.picture();
  if (picture != nullptr && writer_->is_shown() && picture->revision >= writer_->revision()) {
    const Place* own = picture->find(key_);
    const bool unready = role.role == Shown::Role::leader && !picture->ready;
    if (own != nullptr && seat_ != Seat::out && (!own->entry || unready)) writer_->doubt();
  }
  const Entry entry{.process = config_.process,
                    .rank = rank(),
                    .changing = config_.changing,
                    .preempts = config_.preempts,
                    .hindrance = hindrance()};
  if (auto write = writer_->keep(moment.now, entry.encode(), role)) {
    writer_request_ = write->request;
    actions_.emplace_back(std::move(*write));
  }
  if (announced != watched_announcement_ && writer_->is_shown()) {
    watched_announcement_ = announced;
    actions_.emplace_back(machine::StartWatch{
        kAnnouncementWatch,
        {.key = announced, .start_revision = writer_->revision() + 1, .no_put = true}});
  }
}

void CandidateMachine::read(Instant now) {
  using Interest = PictureReader::Interest;
  const bool has_turn = seat_ == Seat::deciding || seat_ == Seat::holding || seat_ == Seat::giving;
  Interest interest = has_turn && takes_part_ ? Interest::signals : Interest::none;
  if (config_.follows) interest = Interest::queue;
  if (config_.preempts) interest = Interest::entries;
  // Following needs no session, and a store that is slow or full grants none.
  const bool is_known = (established_ && config_.follows) || (link_ && (!writer_ || answered_));
  reader_.want(now, is_known ? interest : Interest::none);
}

void CandidateMachine::on_get(Moment moment, std::uint64_t request,
                              const Result<GetResult>& answer) {
  if (const Result<void> read = reader_.on_get(moment.now, request, answer); !read) {
    refused(read.error());
    // It must not keep a turn of which it cannot tell whether it is to lead.
    if (seat_ == Seat::deciding || seat_ == Seat::giving) {
      enter_at_ = moment.now + kPauseAfterRefusal;
      leave();
    }
  }
  const Picture* picture = reader_.picture();
  if (picture != nullptr && link_ && config_.opens_sessions) {
    if (picture->revision < std::exchange(read_revision_, picture->revision)) went_back_ = true;
  }
  advance(moment);
}

void CandidateMachine::on_txn(Moment moment, std::uint64_t request,
                              const Result<TxnResult>& answer) {
  if (request % 2 == 0) {
    if (sending_ && request == request_) on_own_txn(moment.now, answer);
    return advance(moment);
  }
  if (!writer_ || request != writer_request_) return;
  if (answer) answered_ = true;
  const std::int64_t written_at = writer_->revision();
  if (const Result<void> written = writer_->on_txn(moment.now, request, answer); !written) {
    if (written.error().code == Errc::permission_denied && !config_.needs_entry && !answered_) {
      takes_part_ = false;
      writer_.reset();
      reader_.do_without_entries();
      tell(written.error());
    } else {
      refused(written.error());
    }
  } else if (writer_->has_entry() && writer_->revision() < written_at) {
    went_back_ = config_.opens_sessions;
  }
  advance(moment);
}

void CandidateMachine::on_watch(Moment moment, machine::WatchId watch, const WatchNotice& notice) {
  using Kind = WatchNotice::Kind;
  if (watch != kAnnouncementWatch) {
    const Result<void> heard = reader_.on_watch(moment.now, watch, notice);
    if (!heard) refused(heard.error());
    if (writer_ && notice.kind == Kind::compacted) writer_->doubt();
  } else if (writer_ && notice.kind != Kind::created && notice.kind != Kind::progress) {
    // A user who may only write the key goes without the watch.
    if (notice.kind == Kind::failed && !machine::is_transient(notice.error.code)) return;
    writer_->doubt();
    watched_announcement_.clear();
    actions_.emplace_back(machine::StopWatch{kAnnouncementWatch});
  }
  advance(moment);
}

void CandidateMachine::on_timer(Moment moment) {
  reader_.on_timer(moment.now);
  advance(moment);
}

void CandidateMachine::set_rank(Moment moment, Rank rank) {
  if (std::exchange(config_.rank, rank) != rank) config_.changing = true;
  config_.awaits_rank = false;
  advance(moment);
}

std::vector<CandidateAction> CandidateMachine::take_actions() {
  return std::exchange(actions_, {});
}

Instant CandidateMachine::timer() const {
  if (finished_) return Instant::max();
  return std::min({wake_at_, reader_.timer(), writer_ ? writer_->timer() : Instant::max()});
}

}  // namespace conclave::election
