#pragma once

#include <optional>

#include "conclave/api/rpc.pb.h"
#include "conclave/replica/core.h"
#include "conclave/replica/reads/reads.h"
#include "conclave/replica/storage/hash_checks.h"
#include "conclave/replica/writes/proposals.h"

namespace conclave::replica {

// This member's part in HashChecks: it hashes its data when a check wants that, and raises the
// alarm CORRUPT for a member whose data differ.
class CorruptionChecks {
 public:
  CorruptionChecks(Core& core, Proposals& proposals, Reads& reads);

  void tick(Instant now);
  void receive(raft::NodeId from, const HashQuestion& question, Instant now) {
    checks_.receive(from, question, now);
  }
  void receive(raft::NodeId from, const HashAnswer& answer) { checks_.receive(from, answer); }

  // Removes this check's hash result from the output before the driver sees it. The member computes
  // the hash like a client's HashKV, under a reserved request id.
  void take_hash();
  void stop_hashing() { reads_.give_up(&response_); }

  // Whether the check at the start is still running: this member must not serve yet.
  bool holds_back() const { return checks_.holds_back(); }
  // Set if that check has found that this member's data differ from those of the others.
  const std::optional<Error>& failure() const { return checks_.failure(); }

 private:
  Core& core_;
  Proposals& proposals_;
  Reads& reads_;
  HashChecks checks_;
  bool is_hashing_ = false;
  etcdserverpb::HashKVRequest request_;
  etcdserverpb::HashKVResponse response_;
};

}  // namespace conclave::replica
