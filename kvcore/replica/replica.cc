// An acknowledged write survives because of the order of these steps. An entry is applied only when
// it is committed and in this member's synced log. The store gets only whole entries. The log lets
// an entry go only when the store has it for good. A linearizable read is answered only when the
// index that the leader has confirmed is applied.

#include "conclave/replica/replica.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>

#include "conclave/api/limits.h"
#include "conclave/base/check.h"
#include "conclave/base/overloaded.h"
#include "conclave/base/text/format.h"
#include "conclave/replica/membership/cluster_start.h"
#include "conclave/replica/membership/promotion.h"

namespace conclave::replica {
namespace {

using api::Refusal;

watch::Limits watch_limits(const Options& options) {
  watch::Limits limits;
  limits.streams_max = options.max_watch_streams;
  limits.watchers_per_stream_max = options.max_watchers_per_stream;
  // As in etcd: as much as a client may send, and the overhead of gRPC.
  limits.fragment_bytes = options.max_request_bytes + api::kWireOverheadBytes;
  return limits;
}

bool is_for_leader(const PeerContent& content) {
  using enum raft::MessageKind;
  const auto* message = std::get_if<raft::Message>(&content);
  if (message == nullptr) return std::holds_alternative<Forward>(content);
  return message->kind == append_response || message->kind == heartbeat_response;
}

// Drops applied entries from the in-memory log, except for a tail that lagging followers may need.
void drop_stored_entries(const Options& options, raft::InitialState& initial,
                         raft::Term applied_term) {
  const bool grouped = initial.config.voters.size() + initial.config.learners.size() > 1;
  std::uint64_t kept_bytes = 0;
  std::size_t first = 0;
  for (std::size_t i = initial.entries.size(); i-- > 0;) {
    const raft::Entry& entry = initial.entries[i];
    if (entry.index > initial.applied) continue;
    kept_bytes += entry.payload.size();
    if (grouped && kept_bytes <= options.kept_log_bytes) continue;
    first = i + 1;
    break;
  }
  if (first > 0) {
    initial.compacted = {initial.entries[first - 1].term, initial.entries[first - 1].index};
    initial.entries.erase(initial.entries.begin(),
                          initial.entries.begin() + static_cast<std::ptrdiff_t>(first));
  }
  if (initial.entries.empty() && initial.compacted.index < initial.applied) {
    initial.compacted = {applied_term, initial.applied};
  }
}

}  // namespace

Result<std::unique_ptr<Replica>> Replica::create(Options options, const mvcc::Storage& storage,
                                                 Recovered recovered, Random random, Instant now) {
  StateMachine state(storage);
  if (Result<void> loaded = state.load(); !loaded) return loaded.error();

  const raft::LogPosition previous = recovered.previous;
  if (state.membership().empty() && !options.joins && !options.repairs) {
    std::vector<Member> members = options.initial_members;
    if (members.empty()) members.push_back(options.self);
    const bool untouched = state.applied_index() == 0 && previous.index == 1;
    state.begin(Membership(members), untouched ? 1 : state.applied_index(),
                untouched ? 1 : state.applied_term());
  }
  if (previous.index > state.applied_index()) {
    return Error{Errc::corrupt,
                 formatted("log: begins after index {}, but the store has applied only {}",
                           previous.index, state.applied_index())};
  }
  raft::InitialState initial;
  initial.voteless = options.repairs;
  initial.config = state.membership().config();
  initial.applied = state.applied_index();
  initial.compacted = previous;
  initial.entries = std::move(recovered.entries);
  drop_stored_entries(options, initial, state.applied_term());
  initial.hard_state = recovered.hard_state;
  // An applied entry was committed, whatever the last hard state on disk says.
  initial.hard_state.commit = std::max(initial.hard_state.commit, initial.applied);
  initial.hard_state.term = std::max(initial.hard_state.term, state.applied_term());

  std::unique_ptr<Replica> replica(
      new Replica(std::move(options), storage, std::move(initial), std::move(state), random, now));
  // A member alone has no leader to wait for.
  if (!replica->core_.is_grouped()) replica->core_.raft.campaign();
  return replica;
}

Replica::Replica(Options options, const mvcc::Storage& storage, raft::InitialState initial,
                 StateMachine state, Random random, Instant now)
    : core_(std::move(options), std::move(initial), std::move(state), random),
      watches_(core_.state.store(), watch_limits(core_.options)),
      members_(core_, elections_, now),
      checkpoints_(core_, storage, now),
      proposals_(core_, members_,
                 [this](std::uint64_t bytes) { return quota_.has_room_for(bytes); }),
      own_calls_(core_, [this](RequestId id, const api::AnyCall& call, Instant at,
                               std::optional<Instant> deadline) {
        submissions_.carry_out(id, call, at, deadline);
      }) {
  watches_.set_progress_interval(core_.options.progress_interval);
}

template <class Self, class Visit>
void Replica::visit_holders(Self& self, const Visit& visit) {
  visit(self.proposals_);
  visit(self.members_);
  visit(self.leases_);
  visit(self.callers_);
  visit(self.passwords_);
  visit(self.reads_);
  visit(self.turns_);
  visit(self.checkpoints_);
  visit(self.compactions_);
}

std::size_t Replica::callers() const {
  std::size_t count = 0;
  visit_holders(*this, [&](const auto& holder) { count += holder.callers(); });
  return count;
}

std::optional<Instant> Replica::next_deadline() const {
  std::optional<Instant> deadline = watches_.next_deadline();
  for (const std::optional<Instant> due :
       {leases_.next_deadline(), elections_.next_campaign(), checkpoints_.next_deadline(),
        proposals_.next_deadline()}) {
    if (due) deadline = deadline ? std::min(*deadline, *due) : *due;
  }
  return deadline;
}

api::Reply<void> Replica::check_serves_watches() const {
  const raft::ConfigState& config = core_.raft.config();
  if (corruption_.holds_back()) return Refusal::no_leader;
  if (!core_.has_data()) return Refusal::unhealthy;  // etcd's Go client then tries again
  if (config.is_voter(core_.options.self.id)) return {};
  return config.is_learner(core_.options.self.id) ? Refusal::not_supported_for_learner
                                                  : Refusal::no_leader;
}

Phase Replica::phase() const {
  if (core_.is_ready()) return Phase::with_leader;
  const bool is_untouched = core_.raft.term() == kFounding.term &&
                            core_.raft.log().last_index() == kFounding.index &&
                            !core_.raft.voteless() && !core_.options.joins;
  return is_untouched ? Phase::founding : Phase::without_leader;
}

void Replica::submit(RequestId id, const api::AnyCall& call, Instant now) {
  notice_leader(now);
  submissions_.submit(id, call, callers(), now);
}

void Replica::tick(Instant now) {
  core_.raft.tick();
  paths_.tick(proposals_.bytes());
  elections_.tick(now);
  notice_leader(now);
  core_.clock.advance(now);
  watches_.tick(now);
  callers_.tick(now);
  visit_holders(*this, [&](auto& holder) { holder.expire(now); });
  leases_.tick(now);
  quota_.tick(now);
  promote_if_due(core_, members_.contacts(), proposals_, now);
  proposals_.send_again(now);
  elections_.hand_over_if_disk_hangs(outbox_.oldest_unsynced(), checkpoints_.awaited_batch(),
                                     checkpoints_.time_for_batch(), now);
  detect_stall();
  corruption_.tick(now);
  compactions_.tick(now);
  readiness_.tick();
}

void Replica::detect_stall() {
  const bool was_behind = core_.stall.is_behind;
  // The clients of a lone server have no other member to go to.
  core_.stall =
      stall_detector_.tick({.log_write = outbox_.oldest_unsynced(),
                            .batch = checkpoints_.awaited_batch(),
                            .time_for_batch = checkpoints_.time_for_batch(),
                            .entry = core_.is_grouped() ? backlog_.blocked_entry() : 0,
                            .defragmentation = checkpoints_.awaited_defragmentation(),
                            .time_for_defragmentation = checkpoints_.time_for_defragmentation()});
  core_.stall.commit_hangs = paths_.commit_hangs();
  core_.stall.forward_hangs = paths_.forward_hangs();
  core_.is_disk_slow = stall_detector_.is_disk_slow();
  if (core_.raft.is_halted()) {
    core_.stall = {.is_behind = true, .divergence = histories_.describe()};
    // The landmark tells the others. Raft ignores a message without a term.
    for (const Member& peer : core_.state.membership().all()) {
      if (peer.id != core_.raft.id()) outbox_.send({{.from = core_.raft.id(), .to = peer.id}});
    }
  }
  if (core_.stall.is_behind && !was_behind) turns_.refuse_all();
}

Result<void> Replica::check_may_run(Instant now) {
  if (departure_.is_over(now)) {
    return Error{Errc::refused, "this member was removed from the cluster"};
  }
  if (const auto reason = departure_.banishment()) return Error{Errc::refused, *reason};
  if (has_lost_log()) {
    return Error{Errc::corrupt,
                 "this member has acknowledged log entries that its data directory does not hold; "
                 "when it is started again it asks the others for everything anew, and they say "
                 "whether they still know it"};
  }
  if (departure_.dismissal()) return Error{Errc::refused, *departure_.dismissal()};
  if (const auto& failure = corruption_.failure()) return *failure;
  return {};
}

// The order of the steps lets one turn do all that it can: a step comes after those that make its
// work, so that nothing waits for the next turn.
Result<void> Replica::process(Instant now) {
  if (Result<void> may_run = check_may_run(now); !may_run) return may_run;
  // Settle who leads first, because every proposal and read below is addressed to the leader.
  elections_.replace_leader(now);
  notice_leader(now);
  callers_.note_time(now);
  publication_.propose_if_due(now);
  proposals_.send_lone(now);
  if (core_.draining) elections_.hand_over();
  recovery_.proceed(now);
  level_upgrade_.proceed(now);
  backlog_.begin_slice();
  // Give Raft all proposals and reads before taking its output, so that they share a log write and
  // a round of messages. A second round sends the parked writes to a leader that the first found.
  for (int round = 0; round == 0 || (round == 1 && core_.may_send() && proposals_.has_parked());
       ++round) {
    proposals_.send_parked(now);
    proposals_.send_delayed(now);
    leases_.propose_due(now);
    quota_.watch(now);
    go_on_with_own_calls(now);
    reads_.begin_round(now);
    while (core_.raft.has_ready() || backlog_.can_continue()) {
      if (core_.raft.has_ready()) take_ready(now);
      if (Result<void> applied = apply_slice(now); !applied) return applied;
      // Applied entries let these waiting calls go on, which may give Raft more to do.
      proposals_.send_delayed(now);
      callers_.go_on(now);
      reads_.serve_confirmed(now);
      go_on_with_own_calls(now);
      reads_.begin_round(now);
    }
  }
  // These steps only look at the state, so they run once, after it has stopped changing.
  readiness_.proceed();
  members_.answer_moves();
  turns_.answer_removal_notice();
  snapshots_.discard_unwanted();
  watches_.collect({core_.options.cluster_id, core_.options.self.id, core_.raft.term()}, now,
                   core_.output.deliveries);
  reads_.step(now);
  // Reads and watchers may have met a damaged record; a failed store gives no batch.
  if (core_.state.store().failure()) return *core_.state.store().failure();
  // The batch comes after all that changes the store, so that it holds the whole turn.
  compactions_.remove_some();
  checkpoints_.take_batch(now);
  checkpoints_.begin_defragmentation();
  compactions_.answer_removed();
  snapshots_.hand_out();
  return {};
}

void Replica::go_on_with_own_calls(Instant now) {
  do {
    own_calls_.proceed(now);
    if (turns_.has_more() || core_.draining) turns_.proceed(now);
  } while (own_calls_.has_more());
}

void Replica::give_up(const google::protobuf::Message* response) {
  if (callers_.give_up(response) || passwords_.give_up(response)) return;
  const google::protobuf::Message* step = own_calls_.forget(response);
  turns_.give_up(response);
  if (step != nullptr) response = step;
  if (!reads_.give_up(response)) proposals_.give_up(response);
}

void Replica::notice_leader(Instant now) {
  const auto change = elections_.take_change();
  if (!change) return;
  reads_.leader_changed();
  leases_.leader_changed();
  quota_.leader_changed();
  publication_.leader_changed(now);
  if (change->ceased_to_lead) {
    members_.contacts().stop_leading();
    core_.clock.stop_leading();
  }
  if (change->began_to_lead) {
    members_.contacts().start_leading(now);
    proposals_.begin_to_lead();
    leases_.begin_to_lead(now);
    for (Proposal& first : first_proposals(core_)) {
      proposals_.propose_own(std::move(first), now);
    }
  }
}

void Replica::take_ready(Instant now) {
  raft::Ready ready = core_.raft.take_ready();
  if (!ready.messages.empty()) outbox_.send(std::move(ready.messages));
  if (ready.snapshot) {
    snapshots_.install(ready);
    outbox_.expect_sync(ready.number);
  } else if (!ready.entries.empty() || ready.hard_state) {
    core_.output.log_writes.push_back(
        {ready.number, std::move(ready.entries), ready.hard_state, ready.must_sync, std::nullopt});
    if (ready.must_sync) outbox_.expect_sync(ready.number);
  }
  if (!ready.messages_after_persist.empty()) {
    outbox_.send_when_synced(ready.number, std::move(ready.messages_after_persist));
  }
  notice_leader(now);
  if (ready.last_committed != 0) backlog_.committed(ready.last_committed);
  reads_.confirm(ready.read_states);
}

Output Replica::take_output() {
  corruption_.take_hash();
  for (Output::PeerMessage& each : core_.output.to_peers) paths_.sending(each.to, each.content);
  return std::exchange(core_.output, {});
}

Result<void> Replica::apply_slice(Instant now) {
  raft::Index last_applied = 0;
  while (backlog_.can_continue()) {
    const Result<const raft::Entry*> entry = backlog_.prepare_next();
    if (!entry) return entry.error();
    if (*entry == nullptr) break;
    last_applied = (*entry)->index;
    if (Result<void> applied = apply(**entry, now); !applied) return applied;
    core_.clock.note_observed(now);
  }
  if (last_applied != 0) core_.raft.applied(last_applied);
  return {};
}

Result<void> Replica::apply(const raft::Entry& entry, Instant now) {
  const raft::Log& log = core_.raft.log();
  CONCLAVE_CHECK(entry.index <= log.committed() && entry.index <= log.persisted(),
                 "an entry is committed and on this member's disk before it is applied");
  checkpoints_.entry_applied();
  if (entry.term > core_.state.applied_term()) proposals_.lose_before(entry.term);
  if (entry.kind == raft::EntryKind::config_change) return apply_config(entry);
  if (entry.payload.empty()) {
    core_.state.skip(entry);
    return {};
  }
  const Proposal& proposal = backlog_.proposal();
  const bool ours = proposals_.is_own(proposal);
  const auto waiting = ours ? proposals_.take(proposal.sequence()) : std::nullopt;
  if (ours) recovery_.own_entry_applied();
  Result<StateMachine::Outcome> outcome =
      core_.state.apply(entry, proposal, waiting ? waiting->response : nullptr);
  if (!outcome) {
    // The caller gets `timeout` (outcome unknown), because the other members still apply the entry.
    if (waiting) core_.answer(waiting->id, Refusal::timeout);
    return outcome.error();
  }
  core_.clock.observe(core_.state.cluster_time_ms());
  if (concerns_accounts(proposal) && outcome->reply) {
    callers_.applied(proposal, entry.index);
    if (!proposal.has_login()) watch_access_.check_watchers();
  }
  if (proposal.revision_bump() > 0) watches_.store_replaced();
  if (ours) quota_.settled(proposal.sequence());
  if (!ours && outcome->reply) queue_writes_.applied(proposal);
  for (const mvcc::SharedEvents& events : outcome->events) {
    watches_.notify(events);
    events->is_held() ? turns_.notify(*events) : turns_.store_replaced();  // all look again
  }
  if (waiting) {
    answer_applied(*waiting, proposal, *outcome, now);
  } else if (ours) {
    leases_.applied(proposal, *outcome);
  }
  return {};
}

void Replica::answer_applied(const PendingCalls::Pending& call, const Proposal& proposal,
                             StateMachine::Outcome& outcome, Instant now) {
  if (!outcome.reply) return core_.answer(call.id, outcome.reply);
  core_.fill_header(&header_of(*call.response));
  if (outcome.rest_of_response) {
    outcome.rest_of_response->keep(backlog_.keep_proposal());
    reads_.complete_write(call.id, call.response, *outcome.rest_of_response, backlog_.slice(), now);
  } else if (proposal.has_compact() && proposal.compact().physical()) {
    compactions_.await_removal(call.id, proposal.compact().revision(), call.deadline);
  } else {
    core_.answer(call.id, {});
  }
}

Result<void> Replica::apply_config(const raft::Entry& entry) {
  const Result<raft::ConfigChange> change = raft::decode_config_change(entry.payload);
  Proposal proposal;
  if (!change || (!change->context.empty() && !parse_proposal(change->context, proposal))) {
    return unreadable_entry(entry.index);
  }
  const bool fits = raft::apply_change(core_.raft.config(), *change).has_value();
  const auto config = core_.raft.apply_config_change(entry.index, *change);
  CONCLAVE_CHECK(config, "a snapshot that is installed is applied");
  const bool changes_members = fits && proposal.has_member_change();
  core_.state.apply_config(entry, *config, changes_members ? &proposal.member_change() : nullptr);
  if (!proposals_.is_own(proposal)) return {};
  const auto waiting = proposals_.take(proposal.sequence());
  if (!waiting) return {};
  if (fits) members_.fill(proposal.member_change(), *waiting->response);
  core_.answer(waiting->id, fits ? api::Reply<void>() : Refusal::unhealthy);
  return {};
}

void Replica::receive(raft::NodeId from, std::uint64_t data_incarnation, PeerContent content,
                      Instant now) {
  if (!core_.state.membership().accepts(from, data_incarnation)) return;
  if (!level_upgrade_.accepts(from)) return;
  // A leader knows its followers. A stranger belongs to a forced copy.
  if (is_for_leader(content) && core_.state.membership().find(from) == nullptr) return;
  members_.contacts().heard(from, now);
  paths_.received(from, content);
  const Overloaded receivers{
      [&](raft::Message& message) {
        // A snapshot comes with its bytes; see snapshot_arrived().
        if (message.from != from || message.kind == raft::MessageKind::snapshot) return;
        if (!histories_.accepts(message, data_incarnation)) return;
        // Drop the append while the store lags. The leader resends the entries after a heartbeat.
        if (!message.entries.empty() && proposals_.must_wait_for_store()) return;
        backlog_.note_leader_commit(message);
        leases_.note_leader_time(message);
        elections_.note_leaving(message);
        elections_.give_way(message, now);
        if (recovery_.accepts(message, now)) core_.raft.step(std::move(message));
      },
      [&](Forward& forward) { proposals_.receive(from, std::move(forward), now); },
      [&](const ForwardRefused& refused) {
        if (refused.incarnation != core_.options.incarnation) return;
        quota_.settled(refused.sequence);
        leases_.refused(refused.sequence);
        proposals_.receive(refused);
      },
      [&](LogLost) { core_.raft.reset_progress(from); },
      [&](const HashQuestion& question) { corruption_.receive(from, question, now); },
      [&](const HashAnswer& answer) { corruption_.receive(from, answer); },
      [&](RemovalNotice notice) {
        notice.is_answer ? members_.may_remove(from) : turns_.prepare_for_removal(from, now);
      },
      [&](const LinkReport& report) { readiness_.receive(from, report); }};
  std::visit(receivers, content);
}

void Replica::peer_unreachable(raft::NodeId peer) {
  members_.contacts().lost(peer);
  core_.raft.report_unreachable(peer);
}

void Replica::peer_gone(raft::NodeId peer, Instant now) {
  peer_unreachable(peer);
  elections_.leader_gone(peer, now);
}

void Replica::snapshot_arrived(std::uint64_t data_incarnation, const SnapshotHead& head,
                               std::unique_ptr<StateMachine> state, Instant now) {
  const raft::Message message = message_of(head);
  const Membership& members = core_.state.membership();
  // On a link that this member has dialled, the sender has not stated its lineage.
  const bool is_foreign = !members.empty() && state->membership().lineage() != members.lineage();
  if (head.cluster_id() != core_.options.cluster_id || is_foreign ||
      !members.accepts(message.from, data_incarnation) ||
      !histories_.accepts(message, data_incarnation, state.get())) {
    core_.output.discard_arrived = true;
    return;
  }
  members_.contacts().heard(message.from, now);
  queue_writes_.arrived(head);
  snapshots_.arrived(message, std::move(state));
}

void Replica::log_persisted(std::uint64_t ready_number) {
  core_.raft.persisted(ready_number);
  if (snapshots_.completes_installation(ready_number)) finish_installation();
  outbox_.synced(ready_number);
}

// Switches to the snapshot's state. Pending writes end with `timeout` (outcome unknown): the
// snapshot may cover their entries, and then this member never applies them.
void Replica::finish_installation() {
  reads_.store_replaced();
  compactions_.abandon(Refusal::timeout);
  snapshots_.finish_installation();
  queue_writes_.installed(proposals_);
  proposals_.abandon_sent(Refusal::timeout);
  watches_.store_replaced();
  quota_.store_replaced();
  turns_.store_replaced();
  leases_.store_replaced();
  callers_.store_replaced();
  watch_access_.check_watchers();
}

void Replica::drain() {
  core_.draining = true;
  corruption_.stop_hashing();
  turns_.drain();
}

bool Replica::idle() const {
  if (core_.leads() && elections_.best_successor() != 0) return false;
  return callers() == 0;
}

bool Replica::settled() const {
  const raft::Log& log = core_.raft.log();
  return !backlog_.has_more() && checkpoints_.is_settled() && log.persisted() == log.last_index();
}

void Replica::abandon(Refusal refusal) {
  core_.draining = true;
  visit_holders(*this, [&](auto& holder) { holder.abandon(refusal); });
  own_calls_.proceed({});  // ends the calls that waited for one of their own steps
}

}  // namespace conclave::replica
