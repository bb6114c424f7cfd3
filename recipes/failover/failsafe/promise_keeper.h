#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/failover/failsafe/message.h"
#include "conclave/failover/failsafe/roster.h"
#include "conclave/failover/stored/entries.h"

namespace conclave::election {

// Whether this candidate may lead, given that the last leader may still lead in failsafe mode.
struct Clearance {
  enum class Kind : std::uint8_t {
    clear,     // the last leader cannot be leading
    promised,  // this candidate may have promised the leader not to lead before `until`
    // The leader did not ask this candidate to promise not to lead. So this candidate waits until a
    // peer that was asked confirms that the leader must have stopped.
    awaits_release,
    unlisted,  // only an operator can confirm that the last leader has stopped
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
  void observe(const Snapshot& snapshot, const History& history);
  // Returns the reply to a new request from the leader to this process. Other bytes give nullopt.
  std::optional<Datagram> answer(Instant now, std::string_view bytes, bool reaches_cluster);

  // Decodes a message with the leader's term and replication position. Other bytes give nullopt.
  std::optional<std::pair<TermId, std::int64_t>> position_in(std::string_view bytes) const;
  Clearance clearance(Instant now, const Snapshot& snapshot, const History& history) const;
  // Returns the id of the last leader's peer list if we are on the list, and the leader has lost
  // its key but might still lead. Otherwise returns 0. The caller publishes the id at release_at(),
  // to tell the other candidates that our promises not to lead have expired for good.
  std::int64_t roster_to_release(const History& history) const;
  Instant release_at() const;
  Instant promised_until() const { return promised_until_; }

 private:
  bool has_seen_end() const { return roster_ && roster_->id() == ended_roster_; }
  Instant predecessor_promised_until() const;

  Peer self_;
  Instant started_at_;
  std::optional<Roster> roster_;
  // The id of the latest peer list whose leader has lost its queue key, as far as we have seen.
  std::int64_t ended_roster_ = 0;
  TermId lost_term_ = 0;  // a term that may still be running, whose Roster the store has lost
  std::string asking_secret_;
  Instant last_asked_at_{};  // when the leader sent its latest request, on its own clock
  TermId promised_term_ = 0;
  std::string promised_secret_;
  Instant promised_until_{};
};

}  // namespace conclave::election
