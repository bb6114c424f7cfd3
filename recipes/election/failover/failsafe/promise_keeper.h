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

// Whether this candidate may lead, given that the last leader may still lead in failsafe mode.
struct Clearance {
  enum class Kind : std::uint8_t {
    clear,           // the last leader cannot be leading
    promised,        // this candidate or its previous process may have promised to wait `until`
    awaits_release,  // the leader did not ask this candidate, which waits for one that it asked
    unlisted,        // no peer of the leader is running; only an operator can tell that it is down
  };
  Kind kind = Kind::clear;
  Instant until = Instant::max();
};

// The follower's side of failsafe mode: it gives and keeps promises not to lead. See README.md.
class PromiseKeeper {
 public:
  // The process must be listening on its address by `started_at`.
  PromiseKeeper(Peer self, Instant started_at) : self_(std::move(self)), started_at_(started_at) {}

  // Call this with each snapshot, before anything is decided from that snapshot.
  void observe(const Snapshot& snapshot, const Memory& memory);
  // Returns the reply, or nullopt if the bytes are not the leader's new request to this process.
  std::optional<Datagram> answer(Instant now, std::string_view bytes, bool reaches_cluster);

  // If the bytes are the leader's report of its position, returns the term and the position.
  std::optional<std::pair<TermId, std::int64_t>> position_in(std::string_view bytes) const;
  Clearance clearance(Instant now, const Snapshot& snapshot, const Memory& memory) const;
  // The id of the roster for which this candidate can announce, from release_at() on, that all its
  // promises have ended and that it will give no more. Returns 0 if there is no such roster.
  std::int64_t roster_to_release(const Memory& memory) const;
  Instant release_at() const;

 private:
  bool has_seen_end() const { return roster_ && roster_->id() == ended_roster_; }
  Instant predecessor_promised_until() const;

  Peer self_;
  Instant started_at_;
  std::optional<Roster> roster_;   // from the latest snapshot
  std::int64_t ended_roster_ = 0;  // the last roster whose leader was seen to lose its key
  TermId lost_term_ = 0;  // a term that may still be running, whose roster the store has lost
  std::string asking_secret_;
  Instant last_asked_at_{};  // the last request signed with `asking_secret_`, on the leader's clock
  TermId promised_term_ = 0;
  std::string promised_secret_;
  Instant promised_until_{};
};

}  // namespace conclave::election
