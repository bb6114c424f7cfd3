#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "conclave/replica/core.h"
#include "conclave/replica/membership/member_changes.h"
#include "conclave/replica/writes/forwarded_once.h"
#include "conclave/replica/writes/group_commit.h"
#include "conclave/replica/writes/pending_calls.h"
#include "conclave/replica/writes/write_costs.h"

namespace conclave::replica {

// Tracks writes on their way to the leader's log, local or remote, and the callers that wait for
// them. It resends a write that is known to be lost; no write is ever applied twice.
class Proposals {
 public:
  Proposals(Core& core, MemberChanges& members, WriteCosts::HasRoom has_room)
      : core_(core),
        members_(members),
        costs_(core, std::move(has_room)),
        group_commit_(core.options.group_commit_window) {}

  // If this succeeds, the caller `id` is answered later, normally when the entry is applied. At
  // `deadline` it is refused as a timeout; by default that is Options::request_timeout from now.
  // Numbers and encodes `proposal`, but does not keep it.
  api::Reply<void> propose(RequestId id, google::protobuf::Message* response, Proposal& proposal,
                           Instant now, std::optional<Instant> deadline = std::nullopt);
  // Proposes something that this member decided by itself; no caller waits. Returns the sequence
  // number of the entry, or nothing if it was refused.
  std::optional<std::uint64_t> propose_own(Proposal proposal, Instant now);
  // Delays the no_space refusal of request `id` until this member's alarm entry `sequence` is
  // applied or lost.
  void await(std::uint64_t sequence, RequestId id, Instant now);
  // The sequence number that the next proposal will get.
  std::uint64_t next_sequence() const { return next_sequence_; }
  // Refuses if uncommitted writes or the log take too much memory for more entries.
  api::Reply<void> check_growth() const;
  // Whether a follower must take no entries until its store has caught up.
  bool must_wait_for_store() const;

  // This member leads from now on.
  void begin_to_lead();
  // Sends the writes that waited for a leader.
  void send_parked(Instant now);
  bool has_parked() const { return !parked_.empty(); }
  // Sends the writes that waited because this member had too much work in flight; see
  // WriteCosts::admits(). One that waits until its deadline is refused as too_many_requests.
  void send_delayed(Instant now) {
    if (!delayed_.empty() || !delayed_long_.empty()) send_admitted(now);
  }
  // Appends the write that has waited in vain for a second one (group_commit.h), once it is due.
  void send_lone(Instant now);
  std::optional<Instant> next_deadline() const { return lone_ ? lone_->due : std::nullopt; }
  // Resends forwarded writes that the leader should have appended by now.
  void send_again(Instant now);

  void receive(raft::NodeId from, Forward forward, Instant now);
  void receive(const ForwardRefused& refused);
  // Whether this run of this member's process proposed the entry.
  bool is_own(const Proposal& proposal) const;
  // The caller that waits for the entry, if there is one.
  std::optional<PendingCalls::Pending> take(std::uint64_t sequence) {
    return pending_.take(sequence);
  }
  // Call it when an entry of `term` is applied. Writes that were given to leaders of earlier terms
  // and are not applied by now are lost: the log has no entries of earlier terms after this one,
  // and no later leader appends them. They wait for send_parked().
  void lose_before(raft::Term term);
  // The caller that has this response no longer waits. Its write is not sent again, since a late
  // copy could undo a newer write of the client. A copy already on its way may still be applied.
  void give_up(const google::protobuf::Message* response);

  // The size of the proposals that are kept to be sent again.
  std::uint64_t bytes() const {
    return pending_.bytes() + parked_.bytes() + delayed_.bytes() + delayed_long_.bytes();
  }
  // What the entries under way will add to the store beyond their own size.
  std::uint64_t copies_under_way() const { return costs_.copies_under_way(); }
  // How many writes have reached their deadline since the start.
  std::uint64_t timed_out() const { return timed_out_; }

  std::size_t callers() const {
    return pending_.size() + parked_.size() + delayed_.size() + delayed_long_.size();
  }
  void expire(Instant now);
  void abandon(api::Refusal refusal);
  // Refuses only the callers whose write may be in a log.
  void abandon_sent(api::Refusal refusal);

 private:
  // A write that is in no log yet.
  struct Write {
    RequestId id = 0;  // means something only if `response` is set
    google::protobuf::Message* response = nullptr;
    Proposal& proposal;
    Instant deadline{};
  };

  // An entry that waits for a second one. To its caller it is like one that is not committed yet.
  struct Lone {
    std::string payload;
    raft::Term term = 0;
    std::optional<Instant> due;  // none: it waits only for the end of a transfer of leadership
  };

  api::Reply<void> send(Write write, Instant now);
  api::Reply<void> append(Proposal& proposal, const WriteCosts::Cost& cost, std::string& payload,
                          Instant now);
  bool is_log_idle() const;
  void append_lone(bool has_company);
  void delay(const Write& write, std::size_t work);
  void send_admitted(Instant now);
  void send_kept(const PendingCalls::Pending& call, Instant now);
  void forward(std::uint64_t sequence, std::string proposal);
  void park(PendingCalls::Pending call) { parked_.add(next_parked_++, std::move(call)); }

  Core& core_;
  MemberChanges& members_;
  WriteCosts costs_;
  GroupCommit group_commit_;
  std::optional<Lone> lone_;
  std::uint64_t next_sequence_ = 1;
  PendingCalls pending_;
  PendingCalls parked_;  // wait for a leader, under numbers of their own
  // Wait for less work in flight, numbered like parked_.
  PendingCalls delayed_;
  PendingCalls delayed_long_;
  std::uint64_t next_parked_ = 0;
  ForwardedOnce forwarded_once_;  // in led_term_
  raft::Term led_term_ = 0;       // the last one that this member led in
  std::uint64_t timed_out_ = 0;
  Instant send_again_at_{};
  std::uint64_t sent_before_ = 0;  // next_sequence_ at the last send_again()
};

}  // namespace conclave::replica
