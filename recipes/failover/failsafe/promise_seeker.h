#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/failover/failsafe/message.h"
#include "conclave/failover/failsafe/roster.h"
#include "conclave/failover/stored/entries.h"

namespace conclave::election {

// The leader's side of failsafe mode, from its promotion to its demotion; see README.md. It chooses
// the peers, asks them to promise not to lead, and tracks their responses. It does no I/O.
class PromiseSeeker {
 public:
  // `blank` is the initial Roster, with no peers. `margin` is the allowance for clock drift.
  PromiseSeeker(Roster blank, Duration margin, bool has_command);

  // Call this with each snapshot in which the leader's key is first in the queue.
  void observe(Instant now, const Snapshot& snapshot);
  // Returns the peer list to write, or nullopt if a write is needless or unsafe. From this call on,
  // the returned list is treated as possibly stored. The lease is valid until `renewed_until`.
  std::optional<Roster> take_roster_to_write(Instant renewed_until);

  std::vector<Datagram> ask(Instant now, FailsafeMessage::Kind kind);
  std::vector<Datagram> report_position(Instant now, std::int64_t position) const;
  // Ignores bytes that are not a peer's response. Do not call this after the leader's deadline.
  void on_answer(std::string_view bytes);

  // Whether the peers' promises not to lead stay valid after this leader's re-election. They do not
  // if any candidate lacks failsafe mode, or is a client such as etcdctl.
  bool may_outlast_term() const { return may_outlast_term_; }
  bool has_outlasted_term() const { return wanted_.re_elections != 0; }
  void on_re_elected(TermId term);

  // No other candidate will lead before the returned time. The time never decreases.
  Instant promised_until() const { return promised_until_; }
  // The address of the peer that limits promised_until(), or "" if failsafe mode is off.
  std::string peer_with_shortest_promise() const;

 private:
  struct Contact {
    std::string address;
    Instant heard_at;
    Instant promised_at{};  // the time of the latest request that the peer has granted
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
  bool is_recorded_ = false;        // the stored peer list is ours, and is not empty
  bool may_record_nobody_ = false;  // a write of an empty peer list may still be applied
  // The peers in the stored list, and in any list whose write may still succeed, keyed by
  // Peer::run.
  std::map<std::int64_t, Contact> contacts_;
  Instant promised_until_{};
};

}  // namespace conclave::election
