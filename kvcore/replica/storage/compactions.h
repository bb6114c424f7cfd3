#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "conclave/replica/core.h"
#include "conclave/replica/storage/auto_compactor.h"
#include "conclave/replica/storage/checkpoints.h"
#include "conclave/replica/storage/quota.h"
#include "conclave/replica/writes/proposals.h"

namespace conclave::replica {

// Proposes automatic compactions, and removes compacted records from the store in small steps.
class Compactions {
 public:
  Compactions(Core& core, Proposals& proposals, Checkpoints& checkpoints, const Quota& quota)
      : core_(core),
        proposals_(proposals),
        checkpoints_(checkpoints),
        quota_(quota),
        compactor_(core.options.retention) {}

  void tick(Instant now);
  bool has_more() const;
  void remove_some();

  // A compaction with `physical` is applied like any other, but its caller is answered only once
  // the store of this member has committed the removal.
  void await_removal(RequestId id, std::int64_t revision, Instant deadline) {
    waiting_.push_back({id, revision, deadline, std::nullopt});
  }
  void answer_removed();

  std::size_t callers() const { return waiting_.size(); }
  void expire(Instant now);
  void abandon(api::Refusal refusal);

 private:
  struct Waiting {
    RequestId id;
    std::int64_t revision;
    Instant deadline;
    std::optional<std::uint64_t> batch;  // with the last removal; none: not all is removed yet
  };

  void propose_if_due(Instant now);
  bool hashes_later() const;

  Core& core_;
  Proposals& proposals_;
  Checkpoints& checkpoints_;
  const Quota& quota_;
  AutoCompactor compactor_;
  std::vector<Waiting> waiting_;
  bool hash_due_ = false;  // once a tick
};

}  // namespace conclave::replica
