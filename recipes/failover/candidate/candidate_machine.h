#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "conclave/failover/candidate/candidate_context.h"
#include "conclave/failover/candidate/candidate_copies.h"
#include "conclave/failover/candidate/candidate_history.h"
#include "conclave/failover/candidate/candidate_pause.h"
#include "conclave/failover/candidate/candidate_place.h"
#include "conclave/failover/candidate/candidate_position.h"
#include "conclave/failover/candidate/candidate_role.h"
#include "conclave/failover/candidate/candidate_session.h"
#include "conclave/failover/failsafe/candidate_failsafe.h"
#include "conclave/failover/rules/replay.h"
#include "conclave/failover/rules/verdict.h"

namespace conclave::election {

// The state machine of a candidate. It has eight parts, which ../README.md lists. Each input goes
// to the part that it concerns. advance() then calls decide() (rules/verdict.h), and lets every
// part do the work that has become due.
//
// Between two inputs, the service is being promoted or leads only if all of these hold:
// - The candidate's key is first in the queue, or the peers' promises stand in for that key.
// - The lease or the promises are still valid.
// - The service is healthy, and owes no demotion from an earlier term.
// The leader is announced only after its promotion has succeeded. Each part has further invariants.
class CandidateMachine {
 public:
  using Moment = session::Moment;
  using Link = CandidateSession::Link;

  explicit CandidateMachine(CandidateConfig config);
  CandidateMachine(const CandidateMachine&) = delete;  // the parts refer to each other
  CandidateMachine& operator=(const CandidateMachine&) = delete;

  void set_healthy(Moment moment, bool healthy);
  void set_rank(Moment moment, Rank rank, std::uint64_t serial = 0, Provenance provenance = {});
  void set_notes(Moment moment, ServiceNotes notes);
  void on_report(Moment moment, Report report, Fence followed = {});
  void quit(Moment moment);

  void on_opened(Moment moment, const Result<Link>& link);
  void on_session_lost(Moment moment, const Error& reason);
  void on_waiting() { place_.on_waiting(); }
  void on_turn(Moment moment, const Result<Fence>& turn);
  void on_turn_lost(Moment moment);
  void on_turn_broken(Moment moment);
  void on_left(Moment moment, const Result<void>& left);

  void on_get(Moment moment, std::uint64_t request, const Result<GetResult>& response);
  void on_txn(Moment moment, std::uint64_t request, const Result<TxnResult>& response);
  void on_watch(Moment moment, machine::WatchId watch, const WatchNotice& notice);
  void on_grant(Moment moment, const Result<Grant>& response);
  void on_datagram(Moment moment, std::string_view bytes);
  // A failed revocation needs no handling, because the lease expires anyway.
  void on_revoke(Moment, const Result<void>&) {}
  // The first call starts the state machine.
  void on_timer(Moment moment);

  std::vector<CandidateAction> take_actions();
  Instant timer() const;
  const Snapshot* snapshot() const { return context_.reader.snapshot(); }
  // Checks the deadline too, so an expired leader stops serving even before the next input.
  Serving serving(Moment moment) const;
  bool is_status_stored() const { return session_.is_written(); }
  std::string arriving_key() const { return pause_.arriving_key(); }

 private:
  void advance(Moment moment);
  void check_invariants(Moment moment) const;
  void update_from_snapshot(Moment moment);
  void inherit_limits(const Snapshot& snapshot, const Heir& heir);
  bool leads_without_key() const {
    return failsafe_.leads_without_key() && pause_.kept_key().empty();
  }
  Verdict verdict(Instant now) const;
  void note_objection(Instant now);
  void note_wait(Instant now, const Verdict& verdict);
  void log_long_vacancy(Instant now, const Verdict& verdict);
  void log_differences();
  void shorten_outage(Instant now);
  void follow_or_detach(Instant now, const Snapshot& snapshot);
  bool may_campaign() const;
  void write_to_store(Instant now);
  void finish_if_due(Moment moment);
  Entry entry() const;
  void add_failed_demotion(Entry& entry) const;
  void note_replay(Instant now);
  bool awaits_successors_replay() const;
  void prepare_hand_over(Instant now);
  bool awaits_preparation() const;
  void note_stop();
  bool may_finish(Moment moment);
  void end_at_deadline(Instant now);
  std::optional<StopReason> reason_to_stop(Moment moment);
  SnapshotReader::Interest interest() const;
  // False if the candidate is exiting, or must close its session because the store was restored.
  bool is_active() const { return !context_.ending && !session_.is_rolled_back(); }
  bool serves_as_follower() const;
  PublishedRole published_role() const;

  CandidateContext context_;
  CandidateSession session_{context_};
  CandidateRole role_{context_};
  CandidateHistory history_{context_};
  CandidatePosition position_{context_, history_, role_};
  CandidatePlace place_{context_, session_, history_, position_, role_};
  CandidatePause pause_{context_, session_, history_, position_, role_, place_};
  CandidateFailsafe failsafe_{context_, history_, role_, place_};
  CandidateCopies copies_{context_, history_, position_, role_};
  // Why this candidate must stay out of the queue, as of the latest snapshot. It is not updated
  // while the service itself cannot lead, for example because it is unhealthy.
  std::optional<Verdict> objection_;
  bool is_vacant_ = true;     // the latest snapshot had no promoted leader
  bool is_drained_ = false;   // a rollout wants this candidate's host out of service
  std::string wait_text_;     // why we are first in the queue but do not lead yet
  std::string vacancy_text_;  // the last message of log_long_vacancy(), while it still applies
  std::string differences_;   // the last result of log_differences()
  std::optional<Instant> vacant_since_;
  std::optional<Instant> finishing_since_;
  Instant first_attempt_end_ = Instant::max();
  std::optional<ReplayWait> replay_wait_;
  bool lacks_flag_ = false;
  bool finished_ = false;
};

}  // namespace conclave::election
