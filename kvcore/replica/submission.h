#pragma once

#include <optional>

#include "conclave/api/calls.h"
#include "conclave/replica/leases/lease_driver.h"
#include "conclave/replica/locks/turns.h"
#include "conclave/replica/storage/corruption_checks.h"
#include "conclave/replica/storage/quota.h"

namespace conclave::replica {

// Receives the clients' calls, and either refuses each call or passes it to the responsible part.
class Submissions {
 public:
  struct Parts {
    Core& core;
    Callers& callers;
    Checkpoints& checkpoints;
    const CorruptionChecks& corruption;
    LeaseDriver& leases;
    MemberChanges& members;
    OwnCalls& own_calls;
    Passwords& passwords;
    Proposals& proposals;
    Quota& quota;
    Reads& reads;
    Turns& turns;
  };

  explicit Submissions(const Parts& parts) : parts_(parts) {}

  // Admits and executes a call. `waiting` is the number of this member's unanswered calls.
  void submit(RequestId id, const api::AnyCall& call, std::size_t waiting, Instant now);
  // Executes a call without admission checks. If `deadline` is set, it replaces a write's default.
  void carry_out(RequestId id, const api::AnyCall& call, Instant now,
                 std::optional<Instant> deadline);

 private:
  api::Reply<void> check_role(const api::AnyCall& call) const;
  api::Reply<void> check_load(const api::AnyCall& call, std::size_t waiting) const;

  const Parts parts_;
};

}  // namespace conclave::replica
