#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/api/errors.h"
#include "conclave/api/rpc.pb.h"
#include "conclave/base/result.h"
#include "conclave/replica/writes/proposal.h"

namespace conclave::replica {

// The alarms that are raised, as replicated state: each entry is checked against them when it is
// applied, with the same result on every member. NOSPACE refuses writes that add data; CORRUPT
// refuses every change of keys or leases, and is reported if both are raised.
//
// Caveat: a member that raised an alarm for its quota clears it once there is room again. An alarm
// that an operator raised, or raised again, stays until an operator clears it.
class Alarms {
 public:
  // Carries out the change. `response`, which may be null, gets the alarm that is now raised or
  // cleared. Alarms of no type, or of an unknown one, are ignored.
  void apply(const AlarmChange& change, etcdserverpb::AlarmResponse* response);

  // Clears the quota alarm of a member that was removed, since that member can no longer do so.
  void forget(std::uint64_t member);

  // Clears the quota alarms of all members, when other members replace them.
  void forget_quotas();

  bool none() const { return alarms_.empty(); }
  bool any(etcdserverpb::AlarmType type) const;
  bool raised(etcdserverpb::AlarmType type, std::uint64_t member) const {
    return alarms_.contains({type, member});
  }
  // Whether that member's quota raised it, and no operator has raised it since.
  bool raised_by_quota(std::uint64_t member) const;
  // The members for which raised_by_quota() holds.
  std::vector<std::uint64_t> members_over_quota() const;
  // Lists the alarms of one type, or of all (NONE), ordered by type and member.
  void list(etcdserverpb::AlarmType type, etcdserverpb::AlarmResponse& response) const;

  api::Reply<void> check(const Proposal& proposal) const;

  // Returns the record to be stored, if the alarms changed since the last call.
  std::optional<std::string> take_write();
  std::string encode() const;
  // Errc::corrupt: the record was not written by encode(), or is damaged.
  Result<void> restore(std::string_view stored);

 private:
  using Key = std::pair<int, std::uint64_t>;  // type, member
  static void show(const Key& key, etcdserverpb::AlarmResponse* response);

  std::map<Key, bool> alarms_;  // whether the quota raised it
  bool changed_ = false;
};

// The change with which a member raises or clears an alarm.
AlarmChange alarm_change(etcdserverpb::AlarmType type, std::uint64_t member, bool raises = true);

// One alarm as etcd's Status lists it.
std::string text_of(const etcdserverpb::AlarmMember& alarm);

}  // namespace conclave::replica
