#pragma once

#include <optional>

#include "conclave/api/calls.h"
#include "conclave/replica/leases/lease_driver.h"
#include "conclave/replica/locks/turns.h"
#include "conclave/replica/storage/corruption_checks.h"
#include "conclave/replica/storage/quota.h"

namespace conclave::replica {

// The calls of clients on their way in: each is refused, or handed to the part that carries it out.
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

  // `waiting`: how many calls of this member are not answered yet.
  void submit(RequestId id, const api::AnyCall& call, std::size_t waiting, Instant now);
  // For a call that needs no admission. `deadline`: of a write; none: the usual one.
  void carry_out(RequestId id, const api::AnyCall& call, Instant now,
                 std::optional<Instant> deadline);

 private:
  std::optional<api::Refusal> refuse_for_role(const api::AnyCall& call) const;
  std::optional<api::Refusal> refuse_for_load(const api::AnyCall& call, std::size_t waiting) const;

  const Parts parts_;
};

}  // namespace conclave::replica
