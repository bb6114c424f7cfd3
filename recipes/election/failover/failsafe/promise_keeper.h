#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/election/failover/failsafe/message.h"
#include "conclave/election/failover/failsafe/roster.h"
#include "conclave/election/failover/stored/entries.h"

namespace conclave::election {

// Whether the leader of an earlier term may still be in office on promises.
struct Clearance {
  enum class Kind : std::uint8_t {
    clear,           // it cannot be
    promised,        // this candidate has promised, or its last process may have, up to `until`
    awaits_release,  // this candidate is not on the roster, but a running one is
    unlisted,        // neither is; only an operator can know that the leader is gone
  };
  Kind kind = Kind::clear;
  Instant until = Instant::max();
};

// The side of the failsafe mode that gives promises and keeps them; see README.md. Pure.
class PromiseKeeper {
 public:
  // The process must be listening on its address by `started_at`.
  PromiseKeeper(Peer self, Instant started_at) : self_(std::move(self)), started_at_(started_at) {}

  // Call it with each snapshot, before anything is decided from that snapshot.
  void observe(const Snapshot& snapshot, const Memory& memory);
  // Returns the answer. nullopt: the bytes are no new question of the leader to this process.
  std::optional<Datagram> answer(Instant now, std::string_view bytes, bool reaches_cluster);

  // The term and the position, if the bytes are the leader's message with its position.
  std::optional<std::pair<TermId, std::int64_t>> position_in(std::string_view bytes) const;
  Clearance clearance(Instant now, const Snapshot& snapshot, const Memory& memory) const;
  // The id of the roster that this candidate releases from `release_at()` on: it is listed there,
  // promises no more, and has no promise left. 0: none.
  std::int64_t roster_to_release(const Memory& memory) const;
  Instant release_at() const;

 private:
  bool has_seen_end() const { return roster_ && roster_->id() == ended_roster_; }
  Instant predecessor_promised_until() const;

  Peer self_;
  Instant started_at_;
  std::optional<Roster> roster_;   // of the latest snapshot
  std::int64_t ended_roster_ = 0;  // the last one whose term it has seen without the turn
  TermId lost_term_ = 0;           // it is not over, and the store has lost its roster
  std::string asking_secret_;
  Instant last_asked_at_{};  // by the leader with `asking_secret_`, on its clock
  TermId promised_term_ = 0;
  std::string promised_secret_;
  Instant promised_until_{};
};

}  // namespace conclave::election
