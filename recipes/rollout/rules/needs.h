#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "conclave/rollout/stored/entries.h"

// Decides whether a drained or unhealthy host may upgrade before the canaries. Does no I/O.
//
// A canary may be blocked because one of its groups lacks another host. The canary then stores that
// group's id, and a host that is missing from the group may go first. If a second group blocks the
// missing host, the missing host stores the second group's id too.
namespace conclave::rollout {

// The keys below Keys::needs, as of one snapshot.
class Needs {
 public:
  static void request(const Keys& keys, Txn& txn);
  static Needs read(const Keys& keys, const Snapshot& snapshot, const TxnResult& response);

  // Whether every pending canary was refused, and no running upgrade could unblock a canary.
  bool are_canaries_stuck() const { return are_canaries_stuck_; }
  // Whether the canaries are stuck, and a refusal is newer than the last command or result.
  bool call_for_anybody() const;
  // Whether the canaries are stuck because one of `groups` lacks a host.
  bool call_for(const std::set<std::string>& groups) const;
  // Returns the value to store if `group` blocks the snapshot's host, or nullopt if it is already
  // stored. Pass an empty `group` if repairing another host would not help.
  std::optional<std::string> update(const std::string& group) const;

 private:
  struct Need {
    std::string group{};
    std::int64_t round = 0;
    // The revision of the last command or result. A later command or result makes this entry stale.
    std::int64_t after = 0;

    void describe(session::FieldCodec& codec);
    friend bool operator==(const Need&, const Need&) = default;
  };

  Need current(const std::string& group) const { return {group, round_, after_}; }

  std::string id_{};
  std::int64_t round_ = 0;
  std::int64_t after_ = 0;
  std::map<std::string, Need> by_host_{};
  bool are_canaries_stuck_ = false;
};

}  // namespace conclave::rollout
