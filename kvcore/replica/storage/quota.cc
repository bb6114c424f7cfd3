#include "conclave/replica/storage/quota.h"

#include <algorithm>
#include <utility>

namespace conclave::replica {

using api::Refusal;

// Estimates the bytes in flight from two sums: the unapplied log entries, and this member's pending
// proposals. Most writes are in both, so it takes the larger sum instead of adding them.
std::uint64_t Quota::bytes_under_way() const {
  const raft::Log& log = core_.raft.log();
  // While a snapshot is being installed, the log begins beyond the applied index.
  const raft::Index first = std::max(core_.state.applied_index() + 1, log.first_index());
  return std::max(log.payload_bytes(first, log.last_index()), proposals_.bytes()) +
         proposals_.copies_under_way();
}

bool Quota::has_room_for(std::uint64_t added_bytes) const {
  if (added_bytes == 0) return true;
  const std::uint64_t wanted = size_in_use() + added_bytes;
  const std::uint64_t quota = core_.options.quota_bytes;
  // Usually there is room even for everything in memory, and the exact sum is not needed.
  const std::uint64_t most =
      core_.raft.log().payload_bytes() + proposals_.bytes() + proposals_.copies_under_way();
  return wanted + most < quota || wanted + bytes_under_way() < quota;
}

bool Quota::has_spare_room() const {
  constexpr std::uint64_t kSpareOfQuota = 10;
  const std::uint64_t quota = core_.options.quota_bytes;
  return size_in_use() + bytes_under_way() < quota - quota / kSpareOfQuota;
}

void Quota::refuse(RequestId id, Instant now) {
  const std::uint64_t self = core_.options.self.id;
  const bool raised = core_.state.alarms().raised(etcdserverpb::NOSPACE, self);
  if (!raised && !has_spare_room() && alarm_sequence_ == 0 && propose_alarm(self, true, now)) {
    proposals_.await(alarm_sequence_, id, now);
  } else {
    core_.answer(id, Refusal::no_space);
  }
}

void Quota::watch(Instant now) {
  if (alarm_sequence_ != 0 || core_.draining || !core_.may_send() || !core_.is_ready()) return;
  const Alarms& alarms = core_.state.alarms();
  // A member's alarm can follow its removal in the log, and then that member cannot clear it.
  for (const std::uint64_t member : alarms.members_over_quota()) {
    if (core_.state.membership().find(member) != nullptr) continue;
    propose_alarm(member, false, now);
    return;
  }
  const std::uint64_t self = core_.options.self.id;
  if (!alarms.raised(etcdserverpb::NOSPACE, self)) {
    if (size_in_use() >= core_.options.quota_bytes) propose_alarm(self, true, now);
  } else if (alarms.raised_by_quota(self) && has_spare_room()) {
    propose_alarm(self, false, now);
  }
}

// If the alarm's entry was lost on its way to the leader, it has to be proposed again.
void Quota::tick(Instant now) {
  if (now - alarm_proposed_ > core_.options.election_timeout()) alarm_sequence_ = 0;
}

bool Quota::propose_alarm(std::uint64_t member, bool raise, Instant now) {
  Proposal proposal;
  AlarmChange& change = *proposal.mutable_alarm_change();
  change = alarm_change(etcdserverpb::NOSPACE, member, raise);
  change.set_by_quota(true);
  const auto sequence = proposals_.propose_own(std::move(proposal), now);
  if (!sequence) return false;
  alarm_sequence_ = *sequence;
  alarm_proposed_ = now;
  return true;
}

}  // namespace conclave::replica
