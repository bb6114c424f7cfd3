#include "conclave/replica/reads/reads.h"

#include <algorithm>
#include <utility>

#include "conclave/base/costly_check.h"
#include "conclave/base/overloaded.h"

namespace conclave::replica {

using api::Refusal;

void Reads::read_linearizable(RequestId id, const api::AnyCall& call, Instant now) {
  if (core_.stall.is_behind) return core_.answer(id, Refusal::no_leader);
  const std::uint64_t bytes =
      std::visit([](const auto& each) { return each.request->ByteSizeLong(); }, call);
  if (waiting_bytes_ + bytes > core_.options.walks.bytes) {
    return core_.answer(id, Refusal::too_many_requests);
  }
  waiting_bytes_ += bytes;
  waiting_.push_back({id, call, now + core_.options.request_timeout, bytes});
}

void Reads::read_applied(RequestId id, const api::AnyCall& call, Instant now) {
  // The list of all leases needs rights to the keys of each, which its walk checks step by step.
  if (core_.state.accounts().enabled() && !std::holds_alternative<api::LeaseLeasesCall>(call)) {
    if (auto allowed = callers_.check(call, now); !allowed) return core_.answer(id, allowed);
  }
  const mvcc::Store& store = core_.state.store();
  std::visit(Overloaded{[&](const api::RangeCall& c) {
                          const auto begin = [this, &store, c, id](Instant) {
                            return mvcc::ReadWalk(store, *c.request, *c.response, c.counts_all,
                                                  walks_.room_of(id));
                          };
                          walk(id, c.response, begin, now);
                        },
                        [&](const api::TxnCall& c) {
                          const auto begin = [&store, c](Instant) {
                            return mvcc::ReadWalk(store, *c.request, *c.response);
                          };
                          walk(id, c.response, begin, now);
                        },
                        [&](const api::HashKvCall& c) {
                          const auto begin = [&store, c](Instant) {
                            return mvcc::HashWalk(store, c.request->revision(), *c.response);
                          };
                          walk(id, c.response, begin, now);
                        },
                        [&](const api::LeaseTimeToLiveCall& c) {
                          const auto begin = [this, c](Instant later, LeaseGuard guard) {
                            return LeaseKeysWalk(core_.state.lessor(), *c.request, *c.response,
                                                 core_.clock.estimate_ms(later), std::move(guard));
                          };
                          walk_leases(id, c, begin, now);
                        },
                        [&](const api::LeaseLeasesCall& c) {
                          const auto begin = [this, c](Instant, LeaseGuard guard) {
                            return LeasesWalk(core_.state.lessor(), *c.response, std::move(guard));
                          };
                          walk_leases(id, c, begin, now);
                        },
                        [&](const api::AuthenticateCall& c) { passwords_.check(id, c, now); },
                        [&](const auto& c) {
                          if constexpr (requires { reader_.read(c, now); }) {
                            core_.answer(id, reader_.read(c, now));
                          } else {
                            CONCLAVE_CHECK(false, "a write on the way of a read");
                          }
                        }},
             call);
}

void Reads::read_public_status(RequestId id, const api::StatusCall& call, Instant now) {
  static_cast<void>(reader_.read(call, now));
  etcdserverpb::StatusResponse& response = *call.response;
  // The levels and the warnings tell of other members, which is not public.
  response.clear_levels();
  response.clear_warnings();
  core_.answer(id, {});
}

// Makes the first step of the walk at once. Nearly all walks end with it; only the others get into
// the list.
template <class Response, class Begin>
void Reads::walk(RequestId id, Response* response, Begin begin, Instant now) {
  const ReadWalks::FirstStep first = walks_.plan_first_step(id);
  if (mvcc::WalkBudget left = first.budget; !left.spent()) {
    auto walk = begin(now);
    const api::Reply<bool> done = walk.step(left);
    core_.fill_header(response->mutable_header());
    const bool stands = walks_.end_first_step(first, left, walk.byte_count(), done && *done);
    if (!done) return core_.answer(id, done.error());
    if (stands && *done) return core_.answer({id, {}, walk.byte_count()});
    if (stands) return walks_.add(id, response, std::move(walk), now);
    response->Clear();
  }
  const auto begin_later = [this, response, begin = std::move(begin)](Instant later) {
    auto walk = begin(later);
    core_.fill_header(response->mutable_header());
    return ReadWalks::Walk(std::move(walk));
  };
  walks_.add_later(id, response, begin_later, now);
}

// The rights that a client needs depend on the keys of a lease, which may change between two steps.
// So the walk checks them whenever it looks at a lease.
template <class Call, class Begin>
void Reads::walk_leases(RequestId id, const Call& call, Begin begin, Instant now) {
  const bool is_member = call.credentials != nullptr && call.credentials->is_member;
  const api::Reply<auth::Caller> caller = core_.state.accounts().enabled() && !is_member
                                              ? callers_.identify(call.credentials, now)
                                              : auth::Caller();
  if (!caller) return core_.answer(id, caller.error());
  const LeaseGuard guard = [this, is_member,
                            who = *caller](std::int64_t lease) -> api::Reply<bool> {
    const StateMachine& state = core_.state;
    if (state.is_changing_leases()) return false;
    if (is_member || !state.accounts().enabled()) return true;
    const auth::Needs needs{{auth::Need::Kind::read_lease, {}, {}, lease}};
    return state.accounts().check(who, needs, state.lessor()).transform([] { return true; });
  };
  const auto begin_with_revision = [this, response = call.response, guard,
                                    begin = std::move(begin)](Instant later) {
    response->mutable_header()->set_revision(core_.state.store().current_revision());
    return begin(later, guard);
  };
  walk(id, call.response, begin_with_revision, now);
}

void Reads::complete_write(RequestId id, google::protobuf::Message* response,
                           mvcc::ResponseWalk& walk, mvcc::WalkBudget& slice, Instant now) {
  // Unlike a read, it cannot give back what it has and begin again later. So it makes only a short
  // response before it asks for memory.
  mvcc::WalkBudget given{
      std::min(ReadWalks::budget_of_first_step().work, core_.options.apply_slice.work),
      api::ResponseRoom::kShortBytes};
  // A member's own writes read little, and must not end without their outcome.
  if (is_own_call(id)) given = mvcc::WalkBudget::unlimited();
  mvcc::WalkBudget left = given;
  const api::Reply<bool> done = walk.step(left);
  slice.take(given.work - left.work, walk.byte_count());
  if (done && *done && left.bytes > 0) return core_.answer(id, {});
  core_.carried_out.insert(id);
  if (!done) return core_.answer(id, done.error());
  walks_.add(id, response, std::move(walk), now);
}

void Reads::begin_round(Instant now) {
  if (!in_round_.empty()) {
    if (now - round_began_ < core_.options.election_timeout()) return;
    abandon_round();
  }
  if (waiting_.empty()) return;
  ++round_;
  // Without a leader the reads go on waiting, until there is one or they time out.
  if (!core_.raft.read_index(context())) return;
  in_round_ = std::exchange(waiting_, {});
  round_began_ = now;
}

// Identifies a round of ReadIndex. It is never used again, not even after a restart: otherwise a
// late answer to an earlier round could confirm a new one.
std::string Reads::context() const {
  return std::to_string(core_.options.incarnation) + "." + std::to_string(round_);
}

void Reads::abandon_round() {
  waiting_.insert(waiting_.begin(), in_round_.begin(), in_round_.end());
  in_round_.clear();
}

void Reads::leader_changed() {
  abandon_round();
  const auto uncommitted = confirmed_.upper_bound(core_.raft.log().committed());
  for (auto read = uncommitted; read != confirmed_.end(); ++read) waiting_.push_back(read->second);
  confirmed_.erase(uncommitted, confirmed_.end());
}

void Reads::confirm(const std::vector<raft::ReadState>& states) {
  for (const raft::ReadState& state : states) {
    if (state.context != context()) continue;  // of a round that was given up
    for (Waiting& read : in_round_) confirmed_.emplace(state.index, read);
    in_round_.clear();
  }
}

void Reads::serve_confirmed(Instant now) {
  // A client takes the answer as a sign that this member serves. So the reads wait until it does.
  if (confirmed_.empty() || !core_.has_data()) return;
  while (!confirmed_.empty() && confirmed_.begin()->first <= core_.state.applied_index()) {
    const Waiting read = confirmed_.begin()->second;
    confirmed_.erase(confirmed_.begin());
    waiting_bytes_ -= read.bytes;
    read_applied(read.id, read.call, now);
  }
}

void Reads::step(Instant now) {
  do {
    if (const std::optional<Answer> done = walks_.step(now)) core_.answer(*done);
  } while (walks_.has_time() && walks_.has_more());
  walks_.end_turn();
}

bool Reads::give_up(const google::protobuf::Message* response) {
  const auto id = walks_.take(response);
  if (id) core_.answer(*id, Refusal::stopped);
  return id.has_value();
}

void Reads::store_replaced() {
  for (const RequestId id : walks_.take_all()) core_.answer(id, Refusal::leader_changed);
}

void Reads::end_wait(const Waiting& read, Refusal refusal) {
  waiting_bytes_ -= read.bytes;
  core_.answer(read.id, refusal);
}

void Reads::expire(Instant now) {
  for (const RequestId id : walks_.take_overdue(now)) core_.answer(id, Refusal::too_many_requests);
  const auto expired = [&](const Waiting& read) {
    if (read.deadline > now) return false;
    end_wait(read, Refusal::timeout);
    return true;
  };
  std::erase_if(waiting_, expired);
  std::erase_if(in_round_, expired);
  std::erase_if(confirmed_, [&](const auto& confirmed) { return expired(confirmed.second); });
  if (!costly_checks_are_on) return;
  std::uint64_t bytes = 0;
  for (const Waiting& read : waiting_) bytes += read.bytes;
  for (const Waiting& read : in_round_) bytes += read.bytes;
  for (const auto& [index, read] : confirmed_) bytes += read.bytes;
  CONCLAVE_CHECK(bytes == waiting_bytes_, "each read that waits is counted once");
}

void Reads::abandon(Refusal refusal) {
  for (const Waiting& read : std::exchange(waiting_, {})) end_wait(read, refusal);
  for (const Waiting& read : std::exchange(in_round_, {})) end_wait(read, refusal);
  for (const auto& [index, read] : std::exchange(confirmed_, {})) end_wait(read, refusal);
  for (const RequestId id : walks_.take_all()) core_.answer(id, refusal);
}

}  // namespace conclave::replica
