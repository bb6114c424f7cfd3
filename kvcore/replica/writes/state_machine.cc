#include "conclave/replica/writes/state_machine.h"

#include <algorithm>
#include <utility>

#include "conclave/base/bytes.h"
#include "conclave/base/text/format.h"
#include "conclave/replica/answer.h"
#include "conclave/replica/peer_message.h"

namespace conclave::replica {
namespace {

constexpr std::string_view kAppliedKey = "applied";  // index, term, cluster time: three u64/i64 LE
constexpr std::string_view kAlarmsKey = "alarms";    // alarms.cc
constexpr std::string_view kAccountsKey = "accounts";     // auth/accounts.cc
constexpr std::string_view kMembersKey = "members";       // membership.cc
constexpr std::string_view kTimesKey = "revision_times";  // revision_times.cc

std::string position(raft::Index index, raft::Term term, std::int64_t cluster_time_ms) {
  std::string bytes;
  append_le<std::uint64_t>(bytes, index);
  append_le<std::uint64_t>(bytes, term);
  append_le<std::int64_t>(bytes, cluster_time_ms);
  return bytes;
}

api::Reply<void> change_accounts(auth::Accounts& accounts, const Proposal& proposal) {
  const auto apply = [&](const auto& call) -> api::Reply<void> {
    constexpr bool kConcernsAccounts = requires {
      accounts.apply(*call.request);
    };
    CONCLAVE_CHECK(kConcernsAccounts, "an entry that does not concern accounts");
    if constexpr (kConcernsAccounts) return accounts.apply(*call.request);
    return {};
  };
  return std::visit(apply, call_of(proposal).value());
}

}  // namespace

StateMachine::StateMachine(const mvcc::Storage& storage)
    : storage_(&storage), store_(std::make_unique<mvcc::Store>(storage)) {}

Result<raft::Index> StateMachine::stored_index(const mvcc::Storage& storage) {
  StateMachine position(storage);
  if (Result<void> loaded = position.load_position(); !loaded) return loaded.error();
  return position.applied_index_;
}

Result<Membership> StateMachine::stored_membership(const mvcc::Storage& storage) {
  StateMachine state(storage);
  if (Result<void> loaded = state.load_part(kMembersKey, state.membership_); !loaded)
    return loaded.error();
  return std::move(state.membership_);
}

template <class Part>
Result<void> StateMachine::load_part(std::string_view key, Part& part) {
  const Result<std::optional<std::string>> stored = storage_->get(mvcc::Table::meta, key);
  if (!stored) return stored.error();
  return *stored ? part.restore(**stored) : Result<void>();
}

Result<void> StateMachine::load_position() {
  Result<std::optional<std::string>> applied = storage_->get(mvcc::Table::meta, kAppliedKey);
  if (!applied) return applied.error();
  if (!*applied) return {};
  ByteReader reader(**applied);
  const auto index = reader.le<std::uint64_t>();
  const auto term = reader.le<std::uint64_t>();
  const auto time_ms = reader.le<std::int64_t>();
  if (!time_ms) return Error{Errc::corrupt, "store: the record of the applied index is cut short"};
  applied_index_ = *index;
  applied_term_ = *term;
  cluster_time_ms_ = *time_ms;
  return {};
}

Result<void> StateMachine::load() {
  if (Result<void> loaded = load_position(); !loaded) return loaded;
  if (Result<void> loaded = store_->load(); !loaded) return loaded;
  if (Result<void> loaded = load_part(kAccountsKey, accounts_); !loaded) return loaded;
  if (Result<void> loaded = load_part(kAlarmsKey, alarms_); !loaded) return loaded;
  if (Result<void> loaded = load_part(kTimesKey, revision_times_); !loaded) return loaded;
  if (Result<void> loaded = load_part(kMembersKey, membership_); !loaded) return loaded;
  Result<void> restored;
  const Result<void> scanned = storage_->scan(mvcc::Table::leases, "", "",
                                              [&](std::string_view key, std::string_view value) {
                                                restored = lessor_.restore(key, value);
                                                return restored.has_value();
                                              });
  if (!scanned) return scanned;
  if (!restored) return restored;
  store_->visit_attached(
      [this](std::int64_t id, std::string_view key) { lessor_.attach(id, key); });
  return {};
}

bool StateMachine::prepare(const Proposal& proposal, mvcc::WalkBudget& budget) {
  if (!EntryWalk::is_needed_for(proposal)) {
    const bool copies = proposal.put().ignore_value() || proposal.put().prev_kv();
    budget.take(static_cast<std::size_t>(proposal.lease_renew().ids_size()) * 4,
                copies ? store_->value_bytes({proposal.put().key(), {}}) : 0);
    return true;
  }
  // Rights and alarms are checked once, against the state before the entry.
  EntryWalk& walk = walk_ ? *walk_
                          : walk_.emplace(*store_, proposal, check(proposal),
                                          std::max(cluster_time_ms_, proposal.cluster_time_ms()));
  return walk.step(lessor_, budget);
}

Result<StateMachine::Outcome> StateMachine::apply(const raft::Entry& entry,
                                                  const Proposal& proposal,
                                                  google::protobuf::Message* response) {
  CONCLAVE_CHECK(entry.index == applied_index_ + 1, "entries are applied in order, each once");
  if (!is_known_format(proposal.version())) {
    return Error{Errc::corrupt,
                 formatted("log entry {} has version {}, which this program does not know",
                           entry.index, proposal.version())};
  }
  membership_.raise_level(proposal.level());
  membership_.set_dating(Dating::done);  // by this entry, or never
  // The cluster time never runs backwards along the log.
  cluster_time_ms_ = std::max(cluster_time_ms_, proposal.cluster_time_ms());
  Result<Outcome> outcome = apply_request(proposal, response);
  if (!outcome) return outcome;
  if (store_->failure()) return *store_->failure();
  revision_times_.note(cluster_time_ms_, store_->current_revision());
  applied_index_ = entry.index;
  applied_term_ = entry.term;
  return outcome;
}

void StateMachine::apply_config(const raft::Entry& entry, const raft::ConfigState& config,
                                const MemberChange* change) {
  if (change != nullptr) {
    membership_.apply(*change, config);
    if (change->kind() == MemberChange::REMOVE) alarms_.forget(change->member().id());
  } else {
    membership_.set_config(config);
  }
  skip(entry);
}

void StateMachine::skip(const raft::Entry& entry) {
  CONCLAVE_CHECK(entry.index == applied_index_ + 1, "entries are applied in order, each once");
  applied_index_ = entry.index;
  applied_term_ = entry.term;
}

void StateMachine::begin(const Membership& membership, raft::Index index, raft::Term term) {
  CONCLAVE_CHECK(applied_index_ <= index, "a state that has gone on does not begin again");
  membership_ = membership;
  applied_index_ = index;
  applied_term_ = term;
}

void StateMachine::keep_only(const Member& self, std::int64_t revision_bump,
                             std::uint64_t lineage) {
  for (const Member& member : membership_.all()) {
    if (member.id != self.id) alarms_.forget(member.id);
  }
  membership_.keep_only(self, lineage);
  skip_revisions(revision_bump);
}

void StateMachine::skip_revisions(std::int64_t count) {
  store_->skip_revisions(count);
  revision_times_.forget_before(store_->compact_revision());
}

Result<StateMachine::Outcome> StateMachine::apply_request(const Proposal& proposal,
                                                          google::protobuf::Message* response) {
  if (EntryWalk::is_needed_for(proposal)) return finish_walk(proposal, response);
  if (auto allowed = check(proposal); !allowed) return Outcome{allowed};
  if (concerns_accounts(proposal)) return apply_to_accounts(proposal, response);
  if (proposal.revision_bump() > 0) {
    skip_revisions(proposal.revision_bump());
    return Outcome{};
  }
  switch (proposal.request_case()) {
    case Proposal::kPut:
      return apply_put(proposal.put(), response);
    case Proposal::kCompact: {
      auto compacted = store_->compact(proposal.compact());
      if (!compacted) return Outcome{compacted.error()};
      revision_times_.forget_before(store_->compact_revision());
      if (response != nullptr) response->CopyFrom(*compacted);
      return Outcome{};
    }
    case Proposal::kLeaseGrant:
      return apply_lease_grant(proposal.lease_grant(), response);
    case Proposal::kLeaseRenew: {
      const auto& ids = proposal.lease_renew().ids();
      return Outcome{.renewed = lessor_.renew({ids.data(), static_cast<std::size_t>(ids.size())},
                                              cluster_time_ms_)};
    }
    case Proposal::kAlarmChange:
      return apply_alarm_change(proposal.alarm_change(), response);
    case Proposal::kMemberPublish:
      return Outcome{membership_.apply(proposal.member_publish())};
    default:  // a member_change comes in entries of kind config_change
      break;
  }
  return Error{Errc::corrupt, formatted("log entry {} is of a kind that this program does not know",
                                        applied_index_ + 1)};
}

api::Reply<void> StateMachine::check(const Proposal& proposal) const {
  if (accounts_.enabled()) {
    if (auto allowed = check_permissions(proposal); !allowed) return allowed;
  }
  return alarms_.check(proposal);
}

// The member that proposed the entry may not have known yet that authentication is on. Then the
// entry names no user, and is refused.
api::Reply<void> StateMachine::check_permissions(const Proposal& proposal) const {
  if (proposal.by_member()) return {};
  const std::optional<api::AnyCall> call = call_of(proposal);
  if (!call) return {};
  const auth::Caller caller{proposal.caller().user(), proposal.caller().revision()};
  return accounts_.check(caller, auth::needs_of(*call), lessor_);
}

// Returns the token in the response.
api::Reply<void> StateMachine::log_in(const Login& login, google::protobuf::Message* response) {
  if (!accounts_.enabled()) return api::Refusal::authentication_not_enabled;
  if (!accounts_.is_valid({login.caller().user(), login.caller().revision()})) {
    return api::Refusal::authentication_failed;
  }
  if (response != nullptr) {
    static_cast<etcdserverpb::AuthenticateResponse*>(response)->set_token(
        token_of(login, applied_index_ + 1));
  }
  return {};
}

StateMachine::Outcome StateMachine::apply_to_accounts(const Proposal& proposal,
                                                      google::protobuf::Message* response) {
  const api::Reply<void> done = proposal.has_login() ? log_in(proposal.login(), response)
                                                     : change_accounts(accounts_, proposal);
  if (!done) return {done.error()};
  if (response != nullptr) header_of(*response).set_revision(store_->current_revision());
  return {};
}

StateMachine::Outcome StateMachine::apply_put(const etcdserverpb::PutRequest& request,
                                              google::protobuf::Message* response) {
  const auto exists = [this](std::int64_t id) { return lessor_.exists(id); };
  auto applied = store_->put(request, exists, static_cast<etcdserverpb::PutResponse*>(response));
  if (!applied) return {applied.error()};
  Outcome outcome;
  apply_lease_changes(applied->lease_changes, lessor_);
  if (applied->events != nullptr) {
    add_to_totals(*applied->events);
    outcome.events.push_back(std::move(applied->events));
  }
  return outcome;
}

StateMachine::Outcome StateMachine::finish_walk(const Proposal& proposal,
                                                google::protobuf::Message* response) {
  mvcc::WalkBudget budget = mvcc::WalkBudget::unlimited();
  prepare(proposal, budget);
  CONCLAVE_CHECK(walk_, "prepare() has begun the walk");
  EntryWalk& walk = *walk_;
  Outcome outcome;
  outcome.reply = walk.reply();
  if (walk.runs_transaction()) ++totals_.transactions;
  if (outcome.reply) {
    outcome.events = walk.publish();
    for (const mvcc::SharedEvents& events : outcome.events) add_to_totals(*events);
    if (EntryWalk::ends_leases(proposal)) {
      end_leases(proposal, response, outcome);
    } else if (response != nullptr) {
      if (auto rest = walk.respond(*response)) outcome.rest_of_response.emplace(*std::move(rest));
    }
  }
  walk_.reset();
  return outcome;
}

void StateMachine::end_leases(const Proposal& proposal, google::protobuf::Message* response,
                              Outcome& outcome) {
  if (proposal.has_lease_expire()) {
    totals_.expired_leases += lessor_.expire(expiring_leases(proposal), cluster_time_ms_).size();
  } else if (const auto revoked = lessor_.revoke(proposal.lease_revoke().id()); !revoked) {
    outcome.reply = revoked.error();
  } else if (response != nullptr) {
    auto* answer = static_cast<etcdserverpb::LeaseRevokeResponse*>(response);
    answer->mutable_header()->set_revision(store_->current_revision());
  }
}

void StateMachine::add_to_totals(const mvcc::RevisionEvents& events) {
  totals_.puts += events.put_count;
  totals_.deletes += events.delete_count;
}

StateMachine::Outcome StateMachine::apply_lease_grant(
    const etcdserverpb::LeaseGrantRequest& request, google::protobuf::Message* response) {
  const auto granted = lessor_.grant(request.id(), request.ttl(), cluster_time_ms_);
  if (!granted) return {granted.error()};
  if (response != nullptr) {
    auto* answer = static_cast<etcdserverpb::LeaseGrantResponse*>(response);
    answer->set_id(granted->id);
    answer->set_ttl(granted->ttl_s);
    answer->mutable_header()->set_revision(store_->current_revision());
  }
  return {};
}

// A request that exceeded the quota may wait for this entry, so raising the alarm yields no_space.
StateMachine::Outcome StateMachine::apply_alarm_change(const AlarmChange& change,
                                                       google::protobuf::Message* response) {
  Outcome outcome;
  auto* answer = static_cast<etcdserverpb::AlarmResponse*>(response);
  alarms_.apply(change, answer);
  const bool raises = change.request().action() == etcdserverpb::AlarmRequest::ACTIVATE;
  if (change.by_quota() && raises) outcome.reply = api::Refusal::no_space;
  if (answer != nullptr) answer->mutable_header()->set_revision(store_->current_revision());
  return outcome;
}

void StateMachine::take_over(StateMachine&& other) {
  walk_.reset();
  storage_ = other.storage_;
  store_->take_over(std::move(*other.store_));
  lessor_ = std::move(other.lessor_);
  accounts_ = std::move(other.accounts_);
  alarms_ = std::move(other.alarms_);
  membership_.take_over(std::move(other.membership_));
  revision_times_ = std::move(other.revision_times_);
  applied_index_ = other.applied_index_;
  applied_term_ = other.applied_term_;
  cluster_time_ms_ = std::max(cluster_time_ms_, other.cluster_time_ms_);
}

SnapshotState StateMachine::snapshot_state(std::uint64_t cluster_id) const {
  SnapshotState state;
  state.head.set_version(format_version(membership_.level()));
  state.head.set_cluster_id(cluster_id);
  state.head.mutable_place()->set_index(applied_index_);
  state.head.mutable_place()->set_term(applied_term_);
  encode(membership_.config(), *state.head.mutable_place()->mutable_config());
  state.head.set_cluster_time_ms(cluster_time_ms_);
  state.head.set_revision(store_->current_revision());
  state.head.set_compact_revision(store_->compact_revision());
  state.head.set_compaction_hashes(store_->compaction_hashes().encode());
  state.head.set_membership(membership_.encode());
  state.head.set_accounts(accounts_.encode());
  state.head.set_alarms(alarms_.encode());
  state.head.set_revision_times(revision_times_.encode());
  state.leases = lessor_.records();
  return state;
}

std::vector<mvcc::Write> StateMachine::position_of(const SnapshotHead& head) {
  std::vector<mvcc::Write> writes = mvcc::Store::writes_for_new_store(
      head.revision(), head.compact_revision(), head.compaction_hashes());
  const auto add = [&](std::string_view key, std::string value) {
    writes.push_back({mvcc::Table::meta, std::string(key), std::move(value)});
  };
  add(kAppliedKey, position(head.place().index(), head.place().term(), head.cluster_time_ms()));
  add(kMembersKey, head.membership());
  add(kAlarmsKey, head.alarms());
  if (!head.accounts().empty()) add(kAccountsKey, head.accounts());
  if (!head.revision_times().empty()) add(kTimesKey, head.revision_times());
  return writes;
}

std::shared_ptr<const mvcc::Batch> StateMachine::take_batch() {
  const auto add_if_changed = [this](std::string_view key, std::optional<std::string> record) {
    if (record) store_->add_write({mvcc::Table::meta, std::string(key), std::move(record)});
  };
  add_if_changed(kAlarmsKey, alarms_.take_write());
  add_if_changed(kAccountsKey, accounts_.take_write());
  add_if_changed(kTimesKey, revision_times_.take_write());
  add_if_changed(kMembersKey, membership_.take_write());
  for (lease::RecordWrite& write : lessor_.take_writes()) {
    store_->add_write({mvcc::Table::leases, std::move(write.key), std::move(write.value)});
  }
  store_->add_write({mvcc::Table::meta, std::string(kAppliedKey),
                     position(applied_index_, applied_term_, cluster_time_ms_)});
  return store_->take_batch();
}

}  // namespace conclave::replica
