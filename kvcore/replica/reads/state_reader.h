#pragma once

#include "conclave/api/calls.h"
#include "conclave/replica/core.h"
#include "conclave/replica/storage/checkpoints.h"

namespace conclave::replica {

// Answers the short reads from the applied state and from what this member knows of itself. Reads
// of keys and leases, which may be long, are walks (read_walks.h).
class StateReader {
 public:
  StateReader(const Core& core, const Checkpoints& checkpoints)
      : core_(core), checkpoints_(checkpoints) {}

  api::Reply<void> read(const api::StatusCall& call, Instant now) const;
  api::Reply<void> read(const api::MemberListCall& call, Instant now) const;
  api::Reply<void> read(const api::AlarmCall& call, Instant now) const;
  api::Reply<void> read(const api::SnapshotRightCall& call, Instant now) const;
  // Answers reads of users and roles.
  template <class Call>
  requires requires(const auth::Accounts& accounts, const Call& call) {
    accounts.read(*call.request, *call.response);
  }
  api::Reply<void> read(const Call& call, Instant) const {
    core_.fill_current_header(call.response->mutable_header());
    return core_.state.accounts().read(*call.request, *call.response);
  }

 private:
  void list_errors(etcdserverpb::StatusResponse& response) const;

  const Core& core_;
  const Checkpoints& checkpoints_;
};

}  // namespace conclave::replica
