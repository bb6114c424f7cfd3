#include "conclave/replica/writes/proposals.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "conclave/replica/membership/cluster_level.h"

namespace conclave::replica {
namespace {

using api::Refusal;

// The size of a transaction that takes or releases a lock, with room to spare.
constexpr std::size_t kTurnBytesMax = 2 << 10;

// The key that the transaction deletes first, if it begins with that.
const std::string* released_by(const etcdserverpb::TxnRequest& txn) {
  if (txn.success().empty() || !txn.success(0).has_request_delete_range()) return nullptr;
  return &txn.success(0).request_delete_range().key();
}

// The leader refuses some writes by its own alarms and accounts. If a follower could answer a
// change of those first, the client's next write might be judged by the state before the change.
bool changes_admission(const Proposal& proposal) {
  return proposal.has_alarm_change() || (concerns_accounts(proposal) && !proposal.has_login());
}

}  // namespace

api::Reply<void> Proposals::propose(RequestId id, google::protobuf::Message* response,
                                    Proposal& proposal, Instant now,
                                    std::optional<Instant> deadline) {
  if (proposal.ByteSizeLong() > core_.options.max_request_bytes) return Refusal::request_too_large;
  if (auto allowed = core_.state.alarms().check(proposal); !allowed) return allowed;
  const Instant until = deadline.value_or(now + core_.options.request_timeout);
  return send({id, response, proposal, until}, now);
}

// The member's own proposals bypass the request size limit and the alarms, because leases must be
// renewed and expire however small the limit is.
std::optional<std::uint64_t> Proposals::propose_own(Proposal proposal, Instant now) {
  const std::uint64_t sequence = next_sequence_;
  proposal.set_by_member(cluster_level(core_.state) >= kAccountsLevel);
  if (!send({0, nullptr, proposal, now + core_.options.request_timeout}, now)) return std::nullopt;
  return sequence;
}

void Proposals::await(std::uint64_t sequence, RequestId id, Instant now) {
  pending_.add(sequence, {id, nullptr, now + core_.options.request_timeout, core_.raft.term(), {}});
}

api::Reply<void> Proposals::check_growth() const {
  const std::uint64_t bytes_max = core_.options.max_uncommitted_bytes;
  if (core_.state.store().uncommitted_growth_bytes() >= bytes_max) {
    return Refusal::too_many_requests;
  }
  // Entries that change nothing take no room in a batch for the store, but stay in the log until a
  // batch has committed their index.
  if (core_.raft.log().payload_bytes() >= 2 * bytes_max) return Refusal::too_many_requests;
  return {};
}

// Waiting helps only if the log holds committed entries, since the store frees no others. If
// uncommitted entries alone fill the memory, the follower needs the leader's next append to commit
// or replace them.
bool Proposals::must_wait_for_store() const {
  const raft::Log& log = core_.raft.log();
  return !check_growth() && log.committed() > log.compacted().index;
}

void Proposals::begin_to_lead() {
  forwarded_once_.clear();
  led_term_ = core_.raft.term();
}

// Appends the write to the log if this member leads. Otherwise forwards it to the leader or, while
// there is none, parks it.
api::Reply<void> Proposals::send(Write write, Instant now) {
  const WriteCosts::Cost cost = costs_.of(write.proposal);
  if (auto allowed = costs_.check(cost); !allowed) return allowed;
  if (write.response != nullptr && !costs_.admits(cost.work, pending_.work())) {
    delay(write, cost.work);
    return {};
  }
  const std::uint64_t sequence = next_sequence_++;
  write.proposal.set_version(format_version(write.proposal.level()));
  write.proposal.set_member(core_.options.self.id);
  write.proposal.set_incarnation(core_.options.incarnation);
  write.proposal.set_sequence(sequence);
  PendingCalls::Pending pending{write.id, write.response, write.deadline, core_.raft.term(), {}};
  pending.work = cost.work;
  api::Reply<void> sent = Refusal::no_leader;
  std::string payload;
  if (core_.leads()) {
    sent = append(write.proposal, cost, payload, now);
  } else {
    payload = write.proposal.SerializeAsString();
    if (core_.may_send()) {
      forward(sequence, payload);
      sent = {};
    }
  }
  if (write.response == nullptr || (!sent && sent != Refusal::no_leader)) return sent;
  // In a cluster of one, no entry can be lost, so the payload is not kept.
  if (core_.is_grouped()) pending.proposal = std::move(payload);
  if (!sent) {
    if (pending.proposal.empty()) return sent;
    park(std::move(pending));
  } else {
    pending_.add(sequence, std::move(pending));
  }
  return {};
}

void Proposals::delay(const Write& write, std::size_t work) {
  PendingCalls::Pending call{write.id, write.response, write.deadline, core_.raft.term(),
                             write.proposal.SerializeAsString()};
  call.work = work;
  (work < costs_.long_work() ? delayed_ : delayed_long_).add(next_parked_++, std::move(call));
}

// send() estimates the work anew, since the entries in between may have changed it.
void Proposals::send_admitted(Instant now) {
  if (!core_.may_send()) return;
  const auto is_admitted = [this](const PendingCalls::Pending& call) {
    return check_growth() && costs_.admits(call.work, pending_.work());
  };
  for (PendingCalls* queue : {&delayed_long_, &delayed_}) {
    while (const auto call = queue->take_oldest_if(is_admitted)) send_kept(*call, now);
  }
}

void Proposals::send_kept(const PendingCalls::Pending& call, Instant now) {
  Proposal proposal;
  const bool readable = parse_proposal(call.proposal, proposal);
  CONCLAVE_CHECK(readable, "a proposal of this member's own");
  const auto sent = send({call.id, call.response, proposal, call.deadline}, now);
  if (!sent) core_.answer(call.id, sent);
}

void Proposals::forward(std::uint64_t sequence, std::string proposal) {
  core_.send(core_.raft.leader(),
             Forward{core_.raft.term(), core_.options.incarnation, sequence, std::move(proposal),
                     std::min(pending_.oldest(sequence), sequence)});
}

// Sets `payload` to the entry's bytes, which the caller keeps, to propose them again if the entry
// is lost.
api::Reply<void> Proposals::append(Proposal& proposal, const WriteCosts::Cost& cost,
                                   std::string& payload, Instant now) {
  if (auto allowed = costs_.check_memory(cost); !allowed) return allowed;
  core_.clock.advance(now);
  proposal.set_cluster_time_ms(core_.clock.now_ms());
  payload = proposal.SerializeAsString();
  append_lone(/*has_company=*/true);
  if (proposal.has_member_change()) {
    // The leader checks permissions here: the follower may not know yet that authentication is on.
    if (auto allowed = core_.state.check_permissions(proposal); !allowed) return allowed;
    return members_.propose(proposal.member_change(), payload, now);
  }
  if (proposal.has_txn() && payload.size() <= kTurnBytesMax && cost.copied_bytes == 0) {
    const bool waits = !lone_ && is_log_idle() && core_.may_send() && group_commit_.begin_wait(now);
    if (const std::string* key = released_by(proposal.txn())) group_commit_.note_release(*key);
    if (waits) {
      lone_ = Lone{payload, core_.raft.term(), now + core_.options.group_commit_window};
      return {};
    }
  }
  std::vector<std::string> payloads;
  payloads.push_back(core_.is_grouped() ? payload : std::move(payload));
  if (const auto proposed = core_.raft.propose(std::move(payloads)); !proposed) {
    return proposed.error() == raft::Refusal::too_many_uncommitted ? Refusal::too_many_requests
                                                                   : Refusal::no_leader;
  }
  if (changes_admission(proposal)) core_.raft.withhold_offers();
  costs_.appended(cost);
  return {};
}

bool Proposals::is_log_idle() const {
  return core_.raft.log().committed() == core_.raft.log().last_index();
}

void Proposals::send_lone(Instant now) {
  if (lone_) {
    if (now >= lone_->due.value_or(now)) append_lone(/*has_company=*/false);
  } else if (is_log_idle()) {
    group_commit_.note_idle(now);
  }
}

// If the term has ended, the write is lost like any entry that the next leader lacks.
void Proposals::append_lone(bool has_company) {
  if (!lone_) return;
  if (std::exchange(lone_->due, std::nullopt)) group_commit_.end_wait(has_company);
  const bool is_lost = !core_.leads() || core_.raft.term() != lone_->term;
  if (is_lost || core_.raft.propose({lone_->payload})) lone_.reset();
}

void Proposals::send_parked(Instant now) {
  if (!core_.may_send()) return;
  for (PendingCalls::Pending& call : parked_.take_before(std::numeric_limits<raft::Term>::max())) {
    send_kept(call, now);
  }
}

// Forwards the writes again that the leader should have appended by now. They may have been lost
// with a broken link, and without this nobody would notice until there is a new leader. The leader
// appends no write of its term twice.
void Proposals::send_again(Instant now) {
  constexpr Duration kPatience = std::chrono::seconds(1);
  constexpr std::uint64_t kBytesAtOnce = 1 << 20;
  if (now < send_again_at_) return;
  send_again_at_ = now + std::max<Duration>(kPatience, core_.options.election_timeout());
  const std::uint64_t before = std::exchange(sent_before_, next_sequence_);
  if (core_.leads() || !core_.may_send()) return;
  // A member that applies nothing cannot tell whether an entry is lost.
  if (!core_.stall.is_behind) {
    for (const RequestId id : pending_.take_lost()) core_.answer(id, Refusal::timeout);
  }
  std::uint64_t bytes = 0;
  pending_.visit_older(before, core_.raft.term(),
                       [&](std::uint64_t sequence, const std::string& sent) {
                         forward(sequence, sent);
                         bytes += sent.size();
                         return bytes < kBytesAtOnce;
                       });
}

void Proposals::receive(raft::NodeId from, Forward forward, Instant now) {
  if (forward.term == 0) return;  // a probe; see Paths
  const auto refuse = [&](Refusal refusal) {
    core_.send(from, ForwardRefused{forward.incarnation, forward.sequence, refusal});
  };
  // A follower may retry a refused write under a new sequence number, so refusing a duplicate of an
  // appended write could apply it twice. This member recognizes duplicates only for the last term
  // in which it led. It ignores requests for other terms: their senders learn the outcome from the
  // next leader's first entry.
  if (forward.term != led_term_ ||
      !forwarded_once_.first(from, forward.incarnation, forward.sequence, forward.awaited)) {
    return;
  }
  if (!core_.leads() || forward.term != core_.raft.term()) return refuse(Refusal::no_leader);
  Proposal proposal;
  if (!parse_proposal(forward.proposal, proposal) || proposal.version() != kProposalVersion ||
      proposal.member() != from || proposal.request_case() == Proposal::REQUEST_NOT_SET) {
    return refuse(Refusal::corrupt);
  }
  const api::Reply<void> no_alarm = core_.state.alarms().check(proposal);
  if (!no_alarm) return refuse(no_alarm.error());
  // Only client writes are throttled. Members' own proposals are few, and leases depend on them.
  if (is_client_write(proposal)) {
    if (auto fits = check_growth(); !fits) return refuse(fits.error());
  }
  // The follower cannot know the values that entries of other members are about to put.
  const WriteCosts::Cost cost = costs_.of(proposal);
  if (auto fits = costs_.check(cost); !fits) return refuse(fits.error());
  std::string payload;
  if (auto appended = append(proposal, cost, payload, now); !appended) refuse(appended.error());
}

void Proposals::receive(const ForwardRefused& refused) {
  std::optional<PendingCalls::Pending> call = pending_.take(refused.sequence);
  if (!call) return;
  if (refused.refusal == Refusal::no_leader && !call->proposal.empty()) {
    park(*std::move(call));
  } else {
    core_.answer(call->id, refused.refusal);
  }
}

bool Proposals::is_own(const Proposal& proposal) const {
  return proposal.member() == core_.options.self.id &&
         proposal.incarnation() == core_.options.incarnation;
}

void Proposals::lose_before(raft::Term term) {
  for (PendingCalls::Pending& call : pending_.take_before(term)) {
    if (call.rounds_left) {
      core_.answer(call.id, Refusal::no_leader);  // its client has gone: not proposed again
    } else if (call.proposal.empty()) {
      core_.answer(call.id, Refusal::no_space);  // waited for the alarm to be raised
    } else {
      park(std::move(call));
    }
  }
}

// A follower drops an abandoned write after kRounds resend rounds. The write may have no deadline,
// and while it is pending the leader must remember all later writes of this follower
// (forwarded_once.h). Rounds without a leader do not count, since the entry may still arrive.
void Proposals::give_up(const google::protobuf::Message* response) {
  constexpr int kRounds = 60;  // of send_again(), at least a second each
  for (PendingCalls* unsent : {&parked_, &delayed_, &delayed_long_}) {
    if (const auto call = unsent->take(response)) return core_.answer(call->id, Refusal::no_leader);
  }
  pending_.forget_proposal(response, kRounds);
}

void Proposals::expire(Instant now) {
  const std::size_t waiting = callers();
  for (const RequestId id : pending_.take_expired(now)) core_.answer(id, Refusal::timeout);
  for (const RequestId id : parked_.take_expired(now)) core_.answer(id, Refusal::no_leader);
  const Refusal busy = core_.has_leader() ? Refusal::too_many_requests : Refusal::no_leader;
  for (PendingCalls* queue : {&delayed_, &delayed_long_}) {
    for (const RequestId id : queue->take_expired(now)) core_.answer(id, busy);
  }
  timed_out_ += waiting - callers();
}

void Proposals::abandon(Refusal refusal) {
  abandon_sent(refusal);
  // These writes are in no log, so `no_leader` tells their clients that a retry is safe.
  for (PendingCalls* unsent : {&parked_, &delayed_, &delayed_long_}) {
    for (const RequestId id : unsent->take_all()) core_.answer(id, Refusal::no_leader);
  }
}

void Proposals::abandon_sent(Refusal refusal) {
  for (const RequestId id : pending_.take_all()) core_.answer(id, refusal);
}

}  // namespace conclave::replica
