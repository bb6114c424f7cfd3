#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/election/failover/failsafe/message.h"
#include "conclave/election/failover/failsafe/roster.h"
#include "conclave/election/failover/stored/entries.h"

namespace conclave::election {

// The leader's side of the failsafe mode, for one time in office; see README.md. It chooses the
// roster, asks the peers, and counts their promises. Pure.
class PromiseSeeker {
 public:
  // `blank`: a roster without peers. `margin`: the session's allowance for the drift of clocks.
  PromiseSeeker(Roster blank, Duration margin, bool has_command);

  // Call it with each snapshot in which the term has the turn.
  void observe(Instant now, const Snapshot& snapshot);
  // The roster to write over the revision of the last snapshot; nullopt: none is needed. From this
  // call on, the roster counts as one that may be stored. `renewed_until`: the lease's validity.
  std::optional<Roster> take_roster_to_write(Instant renewed_until);

  std::vector<Datagram> ask(Instant now, FailsafeMessage::Kind kind);
  std::vector<Datagram> tell(Instant now, std::int64_t position) const;
  // Ignores bytes that are no answer of a peer. The caller must not pass any once the deadline has
  // come.
  void on_answer(Instant now, std::string_view bytes);

  // Whether every candidate keeps its promises when this leader is elected again.
  bool may_outlast_term() const { return may_outlast_term_; }
  bool has_outlasted_term() const { return wanted_.re_elections != 0; }
  void on_re_elected(TermId term);

  // Nobody else leads before this time. It never goes back.
  Instant promised_until() const { return promised_until_; }
  // The address of a peer that has promised for the shortest time; empty: the mode is off.
  std::string weakest_peer() const;

 private:
  struct Contact {
    std::string address;
    Instant heard_at;
    Instant promised_at{};  // the time of the latest request that it has granted
  };
  void keep_promising_peers(Instant now);
  void add_contacts(Instant now, const std::vector<Peer>& peers);
  bool is_on() const { return !wanted_.peers.empty() && is_recorded_ && !may_record_nobody_; }

  Roster wanted_;
  Duration margin_;
  bool has_command_;
  bool may_outlast_term_ = false;
  Instant observed_at_{};
  std::optional<Roster> stored_;
  std::int64_t stored_revision_ = -1;
  bool is_recorded_ = false;        // the stored roster is this seeker's, and has peers
  bool may_record_nobody_ = false;  // a roster without peers may be on its way to the store
  // By run: everybody on the stored roster, or on one that may still replace it.
  std::map<std::int64_t, Contact> contacts_;
  Instant promised_until_{};
};

}  // namespace conclave::election
