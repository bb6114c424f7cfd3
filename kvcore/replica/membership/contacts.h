#pragma once

#include <algorithm>
#include <map>

#include "conclave/base/clock.h"
#include "conclave/raft/types.h"

namespace conclave::replica {

// Knows which other members are reachable, and since when. A leader checks this before it takes a
// change of the membership. It hears from every member at each heartbeat; a follower hears only
// from its leader, and of other members only when a link to them breaks.
class Contacts {
 public:
  // `silence_max`: the leader treats a member as unreachable after this much silence. `begun`: when
  // this process started.
  Contacts(Duration silence_max, Instant begun) : silence_max_(silence_max), begun_(begun) {}

  void heard(raft::NodeId member, Instant now) {
    Contact& contact = contacts_.try_emplace(member, Contact{begun_}).first->second;
    if (contact.lost || is_silent(contact, now)) contact.since = now;
    contact.heard = now;
    contact.lost = false;
  }
  // The link to the member broke, or its process ended.
  void lost(raft::NodeId member) {
    contacts_.try_emplace(member, Contact{begun_}).first->second.lost = true;
  }
  void start_leading(Instant now) { leads_since_ = now; }
  void stop_leading() { leads_since_ = Instant::max(); }

  // Whether the member is reachable. Only valid on a leader, like is_steady().
  bool is_there(raft::NodeId member, Instant now) const {
    const Contact contact = find(member);
    return !contact.lost && !is_silent(contact, now);
  }
  // Whether the member has been reachable for `how_long` without a break.
  bool is_steady(raft::NodeId member, Duration how_long, Instant now) const {
    return is_there(member, now) && now - find(member).since >= how_long;
  }

 private:
  struct Contact {
    Instant since;
    Instant heard{};
    bool lost = false;
  };

  Contact find(raft::NodeId member) const {
    const auto found = contacts_.find(member);
    return found == contacts_.end() ? Contact{begun_} : found->second;
  }
  bool is_silent(const Contact& contact, Instant now) const {
    const Instant expected_since = std::max(contact.heard, leads_since_);
    return expected_since <= now && now - expected_since > silence_max_;
  }

  const Duration silence_max_;
  const Instant begun_;
  Instant leads_since_ = Instant::max();
  std::map<raft::NodeId, Contact> contacts_;
};

}  // namespace conclave::replica
