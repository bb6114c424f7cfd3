#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/api/calls.h"
#include "conclave/mvcc/events.h"
#include "conclave/replica/accounts/callers.h"
#include "conclave/replica/core.h"
#include "conclave/replica/locks/own_calls.h"
#include "conclave/replica/locks/turn_requests.h"
#include "conclave/replica/writes/proposals.h"

namespace conclave::replica {

// The contenders of etcd's lock and election services whose calls came to this member.
//
// A contender enters its queue with one entry in the log, and another one ends its turn. In between
// its call is parked here: a parked call is not replicated, and nothing polls. The deletion of the
// next older key of the queue, once applied, makes the contender read the queue with a linearizable
// read; the deletion of its own key ends the wait.
//
// When a call ends without the turn, this member removes its key from the queue. But another call
// with the same lease may share that key, for example after the client reconnected to another
// member. So every call writes the key when it enters, and only the last writer removes it. If the
// key existed before, that writer removes it only while another contender is ahead, since the other
// call may have got the turn. A key that stays for this reason expires with its lease.
//
// The member authenticates a client once, on arrival, since a wait may outlast its token. Each
// later step checks the user's current permissions, except the removal of the key.
//
// A member that is told to stop, or is about to be removed, removes the keys first. One that is
// killed or without a quorum cannot: those keys stay until their leases end, and their clients keep
// their places if they call another member with the same lease. Nor can it do so after a restart:
// no record says which calls were granted, and the key that blocks a queue may be a holder's.
class Turns {
 public:
  using Call = std::variant<api::LockCall, api::CampaignCall>;

  Turns(Core& core, Callers& callers, Proposals& proposals, OwnCalls& own_calls)
      : core_(core), callers_(callers), proposals_(proposals), own_calls_(own_calls) {}

  // If this succeeds, the caller `id` is answered when it has its turn.
  api::Reply<void> enter(RequestId id, const Call& call, Instant now);

  // The events of a revision that was applied.
  void notify(const mvcc::RevisionEvents& events);
  void store_replaced();
  // Makes each contender whose predecessor has gone reread its queue.
  void proceed(Instant now);
  bool has_more() const { return !due_.empty(); }
  // The caller that has this response no longer waits.
  void give_up(const google::protobuf::Message* response);
  // Refuses the parked calls, so that their clients ask another member, and removes their keys.
  void drain();
  // The same for all calls, parked or not, when this member can no longer apply entries.
  void refuse_all();
  // Like drain(), for a RemovalNotice. New calls are refused, too, until the removal must have
  // failed.
  void prepare_for_removal(raft::NodeId leader, Instant now);
  // Tells that leader once no contender is left.
  void answer_removal_notice() {
    if (notice_from_ == 0 || !contenders_.empty()) return;
    core_.send(std::exchange(notice_from_, 0), RemovalNotice{.is_answer = true});
  }

  // The contenders that are entering or leaving a queue, or reading it. Parked ones do not
  // count: a member that stops need not wait for them.
  std::size_t callers() const { return contenders_.size() - parked_; }
  std::size_t parked() const { return parked_; }
  void expire(Instant now);
  void abandon(api::Refusal refusal);

 private:
  using Number = std::uint64_t;
  struct Contender {
    RequestId caller = 0;
    Call call;  // its messages belong to the caller, and are gone once it is answered
    bool is_awaited = true;
    std::optional<api::Credentials> credentials;
    std::optional<auth::Caller> user;  // if authentication was on when the call came
    std::string name;
    std::int64_t lease = 0;
    Place own;                  // without a revision until it is in the queue
    std::int64_t revision = 0;  // at which this call wrote the key
    Place ahead;                // the next older key, when this contender last read the queue
    bool is_parked = false;
    bool has_own_lease = false;  // this member has granted the lease, so no other call uses it
    bool was_refused = false;    // a read of the queue

    bool is_in_doubt = false;  // whether it was this call that wrote the key

    bool made_key() const {
      return revision != 0 && (has_own_lease || (revision == own.create_revision && !is_in_doubt));
    }
  };

  Contender* find(Number number);
  api::Reply<void> identify(Contender& contender, Instant now);
  bool is_valid(const Contender& contender) const;
  OwnCalls::Client client_of(const Contender& contender) const;
  void grant_lease(Number number, Contender& contender, Instant now);
  void send_entry(Number number, Contender& contender, Instant now);
  void take_entry(Number number, api::Reply<void> reply, const etcdserverpb::TxnResponse& response,
                  Instant now);
  void read_queue(Number number, Contender& contender, Instant now, bool serializable);
  void take_queue(Number number, api::Reply<void> reply, const etcdserverpb::TxnResponse& response,
                  Instant now);
  bool finds_lost_entry(Contender& contender, const etcdserverpb::RangeResponse& own) const;
  void send_away(Number number, Contender& contender, api::Refusal refusal);
  void interrupt(Contender& contender, api::Refusal refusal);
  void leave(Number number, Contender& contender, Instant now);
  void park(Number number, Contender& contender);
  void unpark(Number number, Contender& contender);
  bool exists(const Place& place) const;
  void take_turn(Number number, Contender& contender, const etcdserverpb::ResponseHeader& header);
  void answer(Contender& contender, api::Reply<void> reply);
  void end(Number number, api::Refusal refusal);
  api::Refusal refusal_when_draining() const;

  Core& core_;
  Callers& callers_;
  Proposals& proposals_;
  OwnCalls& own_calls_;
  std::map<Number, Contender> contenders_;
  Number next_ = 1;
  std::size_t parked_ = 0;
  std::set<std::pair<std::string, Number>> wakers_;  // keys, and the contender each wakes
  // The calls that are not answered yet.
  std::unordered_map<const google::protobuf::Message*, Number> by_response_;
  std::deque<std::pair<Instant, Number>> entries_;  // when a call that has not entered times out
  std::vector<Number> due_;                         // go on in the next proceed()
  std::optional<Instant> stops_at_;      // of a member that drains: when it gives up the keys
  std::optional<Instant> closed_until_;  // since a RemovalNotice
  raft::NodeId notice_from_ = 0;         // waits for the answer
  std::vector<Number> later_;            // go on after the next tick
};

}  // namespace conclave::replica
