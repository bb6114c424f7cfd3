#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "conclave/api/calls.h"
#include "conclave/raft/node.h"
#include "conclave/replica/accounts/callers.h"
#include "conclave/replica/accounts/passwords.h"
#include "conclave/replica/core.h"
#include "conclave/replica/reads/read_walks.h"
#include "conclave/replica/reads/state_reader.h"

namespace conclave::replica {

// Serves reads from the applied state. A linearizable read joins the next ReadIndex round (Raft
// dissertation, 6.4), and waits until this member has applied that round's index. If a round gets
// no response, its reads join a new round with a new number. ReadWalks::Limits::bytes bounds the
// memory of the waiting requests.
class Reads {
 public:
  Reads(Core& core, const Checkpoints& checkpoints, Callers& callers, Passwords& passwords)
      : core_(core),
        callers_(callers),
        passwords_(passwords),
        reader_(core, checkpoints),
        walks_(core.options.walks) {}

  void read_linearizable(RequestId id, const api::AnyCall& call, Instant now);
  // Checks the client's rights, then answers at once or, if the response is long, in steps.
  void read_applied(RequestId id, const api::AnyCall& call, Instant now);
  // Answers with the part of the status that /health, /metrics and /version tell without a login.
  void read_public_status(RequestId id, const api::StatusCall& call, Instant now);

  // Reads the records for the response of a write that was just applied, and answers its caller:
  // at once or, like a long read, in steps. The first step is paid from `slice`.
  void complete_write(RequestId id, google::protobuf::Message* response, mvcc::ResponseWalk& walk,
                      mvcc::WalkBudget& slice, Instant now);

  void begin_round(Instant now);
  void confirm(const std::vector<raft::ReadState>& states);
  void serve_confirmed(Instant now);
  // Requeues the reads that may wait in vain: the old leader may have dropped the ReadIndex
  // request, or have named an index that the new leader's log does not reach.
  void leader_changed();

  // Goes on with long reads, and ends the turn.
  void step(Instant now);
  bool has_more() const { return walks_.has_more(); }
  bool has_long_reads() const { return !walks_.empty(); }
  void set_rooms(ReadWalks::Rooms rooms) { walks_.set_rooms(std::move(rooms)); }
  // Ends the long read that makes this response; false: there is none.
  bool give_up(const google::protobuf::Message* response);
  // Refuses the long reads in progress, since they cannot continue in the new store.
  void store_replaced();

  std::size_t callers() const {
    return waiting_.size() + in_round_.size() + confirmed_.size() + walks_.size();
  }
  void expire(Instant now);
  void abandon(api::Refusal refusal);

 private:
  struct Waiting {
    RequestId id;
    api::AnyCall call;
    Instant deadline;
    std::uint64_t bytes;  // of the request
  };

  template <class Response, class Begin>
  void walk(RequestId id, Response* response, Begin begin, Instant now);
  template <class Call, class Begin>
  void walk_leases(RequestId id, const Call& call, Begin begin, Instant now);
  void abandon_round();
  void end_wait(const Waiting& read, api::Refusal refusal);
  std::string context() const;

  Core& core_;
  Callers& callers_;
  Passwords& passwords_;
  const StateReader reader_;
  ReadWalks walks_;
  std::vector<Waiting> waiting_;
  std::vector<Waiting> in_round_;
  std::multimap<raft::Index, Waiting> confirmed_;
  std::uint64_t waiting_bytes_ = 0;  // of all three
  std::uint64_t round_ = 0;
  Instant round_began_{};
};

}  // namespace conclave::replica
