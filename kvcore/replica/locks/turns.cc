#include "conclave/replica/locks/turns.h"

#include "conclave/base/overloaded.h"

namespace conclave::replica {

using api::Refusal;
using etcdserverpb::TxnResponse;

namespace {

// The TTL of the lease that a contender without a lease gets, as in etcd.
constexpr std::int64_t kLeaseTtl_s = 60;
// Writes to the queue have no deadline: the member needs their outcome to know which key to remove.
constexpr Instant kNever = Instant::max();

const google::protobuf::Message* response_of(const Turns::Call& call) {
  return std::visit(
      [](const auto& each) -> const google::protobuf::Message* { return each.response; }, call);
}

std::optional<std::string_view> value_of(const Turns::Call& call) {
  const auto* campaign = std::get_if<api::CampaignCall>(&call);
  return campaign != nullptr ? std::optional<std::string_view>(campaign->request->value())
                             : std::nullopt;
}

// Whether the same request may succeed later: there is no leader now, or there are too many
// requests.
bool will_pass(Refusal refusal) {
  return refusal == Refusal::timeout || refusal == Refusal::no_leader ||
         refusal == Refusal::leader_changed || refusal == Refusal::too_many_requests ||
         refusal == Refusal::stopped;
}

}  // namespace

api::Reply<void> Turns::enter(RequestId id, const Call& call, Instant now) {
  if (contenders_.size() >= core_.options.max_waiting_calls) return Refusal::too_many_requests;
  if (closed_until_ || core_.stall.is_behind) return Refusal::no_leader;
  Contender entering;
  entering.caller = id;
  entering.call = call;
  std::visit(
      [&](const auto& each) {
        entering.name = each.request->name();
        entering.lease = each.request->lease();
        if (each.credentials != nullptr) entering.credentials = *each.credentials;
      },
      call);
  if (auto known = identify(entering, now); !known) return known;
  const Number number = next_++;
  Contender& contender = contenders_[number] = std::move(entering);
  by_response_[response_of(call)] = number;
  entries_.emplace_back(now + core_.options.request_timeout, number);
  if (contender.lease != 0) {
    send_entry(number, contender, now);
  } else {
    grant_lease(number, contender, now);
  }
  return {};
}

Turns::Contender* Turns::find(Number number) {
  const auto found = contenders_.find(number);
  return found != contenders_.end() ? &found->second : nullptr;
}

api::Reply<void> Turns::identify(Contender& contender, Instant now) {
  if (!contender.credentials || !core_.state.accounts().enabled()) return {};
  const api::Reply<auth::Caller> user = callers_.identify(&*contender.credentials, now);
  if (!user) return user.error();
  contender.user = *user;
  contender.credentials->token.clear();
  contender.credentials->certificate_name = user->user;
  return {};
}

// False if the user's password was changed, or the user deleted, since the call came. Such a
// contender gets no turn.
bool Turns::is_valid(const Contender& contender) const {
  const auth::Accounts& accounts = core_.state.accounts();
  return !accounts.enabled() || !contender.user || accounts.is_valid(*contender.user);
}

OwnCalls::Client Turns::client_of(const Contender& contender) const {
  // The key has to go even if its user has lost the right to it.
  static const api::Credentials kMember{.is_member = true};
  if (!contender.is_awaited) return {nullptr, &kMember};
  return {response_of(contender.call), contender.credentials ? &*contender.credentials : nullptr};
}

void Turns::grant_lease(Number number, Contender& contender, Instant now) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(kLeaseTtl_s);
  const auto then = [this, number](api::Reply<void> reply,
                                   const etcdserverpb::LeaseGrantResponse& response,
                                   Instant later) {
    Contender* found = find(number);
    if (found == nullptr) return;
    if (!reply || !found->is_awaited) return end(number, reply ? Refusal::stopped : reply.error());
    found->lease = response.id();
    found->has_own_lease = true;
    send_entry(number, *found, later);
  };
  own_calls_.make<api::LeaseGrantCall>(client_of(contender), std::move(request), now, then, kNever);
}

void Turns::send_entry(Number number, Contender& contender, Instant now) {
  contender.own.key = contender_key(contender.name, contender.lease);
  const auto then = [this, number](api::Reply<void> reply, const TxnResponse& response,
                                   Instant later) { take_entry(number, reply, response, later); };
  own_calls_.make<api::TxnCall>(
      client_of(contender),
      enter_queue(contender.name, contender.own.key, contender.lease, value_of(contender.call)),
      now, then, kNever);
}

void Turns::take_entry(Number number, api::Reply<void> reply, const TxnResponse& response,
                       Instant now) {
  Contender* contender = find(number);
  if (contender == nullptr) return;
  // The member installed a snapshot that may cover the entry, so the outcome is unknown. Repeat the
  // write to learn it.
  if (reply == Refusal::timeout && contender->is_awaited) {
    return send_entry(number, *contender, now);
  }
  if (reply == Refusal::timeout) return due_.push_back(number);  // see finds_lost_entry()
  if (!reply) return end(number, reply.error());
  const Entered place = entered(response);
  contender->own.create_revision = place.create_revision;
  contender->revision = place.revision;
  if (!contender->is_awaited && contender->made_key()) return leave(number, *contender, now);
  // A local read is enough: all contenders ahead came with earlier, already applied entries.
  read_queue(number, *contender, now, /*serializable=*/true);
}

void Turns::read_queue(Number number, Contender& contender, Instant now, bool serializable) {
  const auto then = [this, number](api::Reply<void> reply, const TxnResponse& response,
                                   Instant later) { take_queue(number, reply, response, later); };
  own_calls_.make<api::TxnCall>(
      client_of(contender), read_request(contender.name, contender.own, serializable), now, then);
}

void Turns::take_queue(Number number, api::Reply<void> reply, const TxnResponse& response,
                       Instant now) {
  Contender* contender = find(number);
  if (contender == nullptr) return;
  // The contender keeps its place in the queue, and reads it again later.
  if (!reply && will_pass(reply.error())) return later_.push_back(number);
  if (!reply && std::exchange(contender->was_refused, true)) return end(number, reply.error());
  if (!reply) return send_away(number, *contender, reply.error());
  if (!is_valid(*contender)) answer(*contender, Refusal::old_auth_revision);
  const auto& own = response.responses(0).response_range();
  if (finds_lost_entry(*contender, own)) return due_.push_back(number);
  if (own.kvs_size() == 0 || own.kvs(0).create_revision() != contender->own.create_revision) {
    return end(number, Refusal::turn_lost);
  }
  const bool is_last_writer = own.kvs(0).mod_revision() == contender->revision;
  if (!contender->is_awaited && !is_last_writer) return end(number, Refusal::stopped);
  const auto& ahead = response.responses(1).response_range();
  contender->ahead = {};
  if (ahead.kvs_size() > 0) contender->ahead = {ahead.kvs(0).key(), ahead.kvs(0).create_revision()};
  if (!contender->is_awaited) return leave(number, *contender, now);
  if (ahead.kvs_size() == 0) return take_turn(number, *contender, response.header());
  if (core_.draining || closed_until_) {
    return send_away(number, *contender, refusal_when_draining());
  }
  park(number, *contender);
}

// If the client has gone and no snapshot told the outcome of its entry, a key that was written only
// once is taken for that entry's. It might be that of a later call, so it does not count as made by
// this one: leave() then spares it if it has the turn.
bool Turns::finds_lost_entry(Contender& contender, const etcdserverpb::RangeResponse& own) const {
  if (contender.own.create_revision != 0 || own.kvs_size() == 0) return false;
  if (own.kvs(0).version() != 1 && !contender.has_own_lease) return false;
  contender.own.create_revision = own.kvs(0).create_revision();
  contender.revision = own.kvs(0).mod_revision();
  contender.is_in_doubt = true;
  return true;
}

// Ends the call, and has the next proceed() remove its key.
void Turns::send_away(Number number, Contender& contender, Refusal refusal) {
  answer(contender, refusal);
  unpark(number, contender);
  due_.push_back(number);
}

// notify() will not report deletions that were applied since the read, so look for them first.
void Turns::park(Number number, Contender& contender) {
  if (!exists(contender.own) || !exists(contender.ahead)) return due_.push_back(number);
  contender.is_parked = true;
  ++parked_;
  wakers_.emplace(contender.own.key, number);
  wakers_.emplace(contender.ahead.key, number);
}

void Turns::unpark(Number number, Contender& contender) {
  if (!std::exchange(contender.is_parked, false)) return;
  --parked_;
  for (const std::string& key : {contender.own.key, contender.ahead.key}) {
    wakers_.erase({key, number});
  }
}

bool Turns::exists(const Place& place) const {
  etcdserverpb::RangeRequest request;
  request.set_key(place.key);
  request.set_keys_only(true);
  const auto found = core_.state.store().range(request);
  return found && found->kvs_size() > 0 && found->kvs(0).create_revision() == place.create_revision;
}

void Turns::notify(const mvcc::RevisionEvents& events) {
  if (wakers_.empty()) return;
  for (const mvccpb::Event& event : events.events) {
    if (event.type() != mvccpb::Event::DELETE) continue;
    const auto next = [&] { return wakers_.lower_bound({event.kv().key(), 0}); };
    for (auto waker = next(); waker != wakers_.end() && waker->first == event.kv().key();
         waker = next()) {
      const Number number = waker->second;
      Contender& contender = contenders_.at(number);
      unpark(number, contender);
      if (event.kv().key() == contender.own.key) {
        end(number, Refusal::turn_lost);
      } else {
        due_.push_back(number);
      }
    }
  }
}

void Turns::store_replaced() {
  for (auto& [number, contender] : contenders_) {
    if (!contender.is_parked) continue;
    unpark(number, contender);
    due_.push_back(number);
  }
}

void Turns::proceed(Instant now) {
  if (core_.draining && !stops_at_) stops_at_ = now + 2 * core_.options.election_timeout();
  for (const Number number : std::exchange(due_, {})) {
    Contender* contender = find(number);
    if (contender == nullptr) continue;
    if (!contender->is_awaited && now >= stops_at_.value_or(kNever)) {
      end(number, Refusal::stopped);  // without a quorum, the member must still come to an end
    } else if (!contender->is_awaited && (contender->made_key() || !contender->ahead.key.empty())) {
      leave(number, *contender, now);
    } else {
      read_queue(number, *contender, now, /*serializable=*/false);
    }
  }
}

void Turns::leave(Number number, Contender& contender, Instant now) {
  const bool made_key = contender.made_key();
  const bool may_hold = !made_key && contender.ahead.key.empty();
  if (may_hold) return end(number, Refusal::stopped);
  const auto then = [this, number, made_key](api::Reply<void> reply, const TxnResponse& response,
                                             Instant) {
    Contender* found = find(number);
    if (found == nullptr) return;
    // The alarm CORRUPT refuses all writes and stops lease expiry, so the key stays. Retry later.
    if (!reply && (will_pass(reply.error()) || reply == Refusal::corrupt)) {
      return later_.push_back(number);
    }
    if (!reply) return end(number, reply.error());
    if (response.succeeded() || made_key) return end(number, Refusal::stopped);
    found->ahead = {};
    due_.push_back(number);
  };
  own_calls_.make<api::TxnCall>(
      client_of(contender),
      leave_queue(contender.own.key, contender.revision, made_key ? Place() : contender.ahead), now,
      then, stops_at_.value_or(kNever));
}

void Turns::take_turn(Number number, Contender& contender,
                      const etcdserverpb::ResponseHeader& header) {
  std::visit(Overloaded{[&](const api::LockCall& call) {
                          *call.response->mutable_header() = header;
                          call.response->set_key(contender.own.key);
                        },
                        [&](const api::CampaignCall& call) {
                          *call.response->mutable_header() = header;
                          v3electionpb::LeaderKey& leader = *call.response->mutable_leader();
                          leader.set_name(contender.name);
                          leader.set_key(contender.own.key);
                          leader.set_rev(contender.own.create_revision);
                          leader.set_lease(contender.lease);
                        }},
             contender.call);
  answer(contender, {});
  contenders_.erase(number);
}

void Turns::answer(Contender& contender, api::Reply<void> reply) {
  if (!std::exchange(contender.is_awaited, false)) return;
  by_response_.erase(response_of(contender.call));
  core_.answer(contender.caller, reply);
}

void Turns::end(Number number, Refusal refusal) {
  answer(contenders_.at(number), refusal);
  contenders_.erase(number);
}

void Turns::give_up(const google::protobuf::Message* response) {
  const auto found = by_response_.find(response);
  if (found == by_response_.end()) return;
  const Number number = found->second;
  Contender& contender = contenders_.at(number);
  // The client has gone, and does not read the refusal.
  if (contender.is_parked) return send_away(number, contender, Refusal::no_leader);
  answer(contender, Refusal::no_leader);  // it leaves the queue after the step under way
}

void Turns::drain() {
  std::vector<Number> parked;
  for (const auto& [number, contender] : contenders_) {
    if (contender.is_parked) parked.push_back(number);
  }
  for (const Number number : parked) {
    send_away(number, contenders_.at(number), refusal_when_draining());
  }
}

void Turns::refuse_all() {
  drain();
  for (auto& [number, contender] : contenders_) {
    if (!contender.is_awaited) continue;
    const bool has_entered = contender.own.create_revision != 0;
    interrupt(contender, has_entered ? Refusal::no_leader : Refusal::timeout);
  }
}

// Ends a call that is not parked. The contender leaves the queue after the step that is under way.
// A write is not proposed again: the client may call again with the same lease, and a late copy
// would rewrite that call's key.
void Turns::interrupt(Contender& contender, Refusal refusal) {
  const auto* step = own_calls_.forget(response_of(contender.call));
  answer(contender, refusal);
  if (step != nullptr) proposals_.give_up(step);
}

void Turns::prepare_for_removal(raft::NodeId leader, Instant now) {
  closed_until_ = now + 4 * core_.options.election_timeout();
  notice_from_ = leader;
  drain();
}

// `no_leader` makes the clients of a cluster ask another member.
Refusal Turns::refusal_when_draining() const {
  return core_.is_grouped() ? Refusal::no_leader : Refusal::stopped;
}

void Turns::expire(Instant now) {
  if (closed_until_ && *closed_until_ <= now) {
    closed_until_.reset();
    notice_from_ = 0;
  }
  for (; !entries_.empty() && entries_.front().first <= now; entries_.pop_front()) {
    Contender* contender = find(entries_.front().second);
    // Skip calls that are already answered: another call may now use their response's address.
    if (contender != nullptr && contender->is_awaited && contender->own.create_revision == 0) {
      interrupt(*contender, Refusal::timeout);
    }
  }
  due_.append_range(later_);
  later_.clear();
}

void Turns::abandon(Refusal refusal) {
  for (auto& [number, contender] : contenders_) answer(contender, refusal);
  contenders_.clear();
  wakers_.clear();
  parked_ = 0;
}

}  // namespace conclave::replica
