#pragma once

#include <cstdint>

#include "conclave/replica/core.h"
#include "conclave/replica/storage/checkpoints.h"
#include "conclave/replica/writes/proposals.h"

namespace conclave::replica {

// Keeps the store within its quota. Writes that are still on their way to the store count, too. A
// member without room raises the alarm NOSPACE for the whole cluster, and clears it by itself once
// there is room again.
class Quota {
 public:
  Quota(Core& core, Proposals& proposals, const Checkpoints& checkpoints)
      : core_(core), proposals_(proposals), checkpoints_(checkpoints) {}

  bool has_room_for(std::uint64_t added_bytes) const;
  // Whether there is so much room that the next few requests will not raise the alarm.
  bool has_spare_room() const;
  std::uint64_t size_in_use() const {
    return checkpoints_.size_in_use_bytes() + core_.state.store().uncommitted_bytes();
  }

  // Refuses a request that finds no room. If little room is left for smaller requests, too, this
  // member raises the alarm first, so that the refused client finds the alarm in the list.
  void refuse(RequestId id, Instant now);
  // Raises the alarm if writes that came through other members, whose quota may be larger, have
  // filled the store. Clears it once there is room again. It also clears the alarm of a member that
  // has been removed.
  void watch(Instant now);

  void tick(Instant now);
  void leader_changed() { alarm_sequence_ = 0; }
  void store_replaced() { alarm_sequence_ = 0; }
  // Call it when the alarm's entry is applied, or never will be.
  void settled(std::uint64_t sequence) {
    if (sequence == alarm_sequence_) alarm_sequence_ = 0;
  }

 private:
  std::uint64_t bytes_under_way() const;
  bool propose_alarm(std::uint64_t member, bool raise, Instant now);

  Core& core_;
  Proposals& proposals_;
  const Checkpoints& checkpoints_;
  std::uint64_t alarm_sequence_ = 0;  // of the entry under way; 0: none
  Instant alarm_proposed_{};
};

}  // namespace conclave::replica
