#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/fence.h"
#include "conclave/session/session.h"

namespace conclave {

namespace shards {
class ShardsCore;
}

struct ShardOptions {
  // The number of shards into which the work is divided. It must be the same for all members, and
  // should be several times their number. 1 to 4096.
  std::int64_t shards = 64;
  // Names this member, the same after a restart, so that it gets the same shards again. Give each
  // member a name of its own: one that joins under a name in use is taken for a restart, and the
  // other is asked for its shards before it gets a share again.
  std::string name{};
  // A new member gets shards only after this delay. So a member in a crash loop moves no shards,
  // and when several start together the first does not get them all. A member that has gone is
  // expected back for three times as long; meanwhile the others take its shards and keep their own.
  std::chrono::milliseconds join_delay{3000};
};

// A shard that this member has.
struct OwnedShard {
  std::int64_t number = 0;
  Fence fence{};
  bool wanted = false;  // another member should have it: finish what you do, and give it back

  friend bool operator==(const OwnedShard&, const OwnedShard&) = default;
};

// One member of a group whose members share work: each shard of it belongs to one of them.
//
// Promises: no shard has two owners, even while members join, leave, die or pause. A shard moves
// only after its owner has given it back or the owner's session has ended. No member is assigned
// more than 1.25 times an even share, rounded up. When a member joins or leaves, few shards other
// than its own move.
//
// Caveat: as with a Mutex, a process paused for longer than its session's TTL keeps working after
// the next owner has started. The store rejects its writes only if they use guard() or txn(). Also,
// if a member does not give a shard back, the next owner keeps waiting. A shard can go without
// having been `wanted`: when its key is deleted, or the store is restored.
//
// A member that loses its session loses all its shards. On a lasting session it joins again by
// itself, as soon as there is a new lease and you call next() or shards().
//
// Threads: any. Lifetime: the Session's Client should outlive it.
//
//   Result<ShardMember> member = ShardMember::join(session, "mail", {.name = "web-3"});
//   if (!member) return member.error();
//   for (;;) {
//     const std::vector<OwnedShard> owned = member->shards();
//     for (const OwnedShard& shard : owned) {
//       if (shard.wanted) member->give_back(shard);
//       if (member->owns(shard)) work_on(shard);
//     }
//     const auto next = member->next(owned, stop, BootClock::now() + std::chrono::seconds(1));
//     if (!next && next.error().code != Errc::timed_out) return next.error();
//   }
class ShardMember {
 public:
  // Returns at once; the shards come later. Errors: invalid_argument, with what is wrong;
  // session_lost, unless the session is a lasting one.
  static Result<ShardMember> join(Session& session, std::string group, ShardOptions options = {});

  ShardMember(ShardMember&& other) noexcept;
  ShardMember& operator=(ShardMember&& other) noexcept;
  // Calls leave() and ignores its result.
  ~ShardMember();

  // By number. Empty once the session is lost.
  std::vector<OwnedShard> shards() const;
  // Whether shards() still has this shard with this fence. Ask before each step of the work.
  bool owns(const OwnedShard& shard) const;
  // Blocks until this member's shards differ from `seen` in any field, and returns them. Errors:
  // cancelled: `stop` was requested; timed_out; session_lost; mismatch: the other members use a
  // different shard count; not_held: this member has left. After the last three it owns no shards.
  // On a lasting session, a loss gives an empty list, and the next call waits through the outage.
  Result<std::vector<OwnedShard>> next(const std::vector<OwnedShard>& seen,
                                       std::stop_token stop = {},
                                       std::optional<Instant> deadline = {}) const;

  // Stop working on the shard before this call. Does not block; shards() and next() leave the shard
  // out from now on. If nobody else wants it, it comes back, with another fence.
  void give_back(const OwnedShard& shard);

  Guard guard(const OwnedShard& shard) const;
  // A transaction that takes effect only while the shard is this member's. As with a lock, a write
  // that got no answer cannot take effect after your next one for that shard; see fence.h.
  GuardedTxn txn(const OwnedShard& shard) const;

  // Gives all shards back, so stop working on them first, and waits until the others know. Errors:
  // timed_out: they learn it later, at the end of the session's lease at the latest; session_lost.
  Result<void> leave(Timeout timeout = std::chrono::seconds(5));

  // For Conclave's own use: the member on the newest session.
  std::shared_ptr<shards::ShardsCore> core() const;

 private:
  struct State;
  explicit ShardMember(std::unique_ptr<State> state);
  void leave_quietly();

  std::unique_ptr<State> state_;
};

}  // namespace conclave
