#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "conclave/rollout/stored/entries.h"

// Decides whether a host that is away, or whose instance fails, may pass the canaries. Does no I/O.
//
// Only a canary knows what runs on its machine. So a canary that cannot be spared stores which
// group needs it, and a host that is missing from that group may go first. If another group cannot
// spare that host either, the host stores that group in the same way.
namespace conclave::rollout {

// The keys below Keys::needs, as of one snapshot.
class Needs {
 public:
  // Adds the reads to `txn`.
  static void request(const Keys& keys, Txn& txn);
  static Needs read(const Keys& keys, const Snapshot& snapshot, const TxnResult& response);

  // Whether every canary that is due has been refused, and no upgrade is under way that could help.
  bool are_canaries_stuck() const { return are_canaries_stuck_; }
  // Whether they are stuck, and no command or result has come since a refusal.
  bool call_for_anybody() const;
  // Whether they are stuck for lack of a host that is missing from `groups`.
  bool call_for(const std::set<std::string>& groups) const;
  // Returns the value which says that `group` cannot spare the snapshot's host, or nullopt if the
  // store has that value. `group` is empty if the return of no other host would help.
  std::optional<std::string> update(const std::string& group) const;

 private:
  struct Need {
    std::string group{};
    std::int64_t round = 0;
    // The revision of the latest command or result. The next one may have ended the shortage.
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
