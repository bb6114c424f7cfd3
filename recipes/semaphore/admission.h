#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/semaphore/entries.h"
#include "conclave/store/types.h"

namespace conclave::semaphore {

// A contender's request for a permit.
struct Demand {
  std::string name{};  // of the semaphore
  std::int64_t weight = 1;
  std::string zone{};  // empty: none
  std::string id{};    // empty: none
  bool durable = false;
  HolderInfo info{};
  // The limit that the contender expects; nullopt: use the stored limit.
  std::optional<SemaphoreLimit> limit{};
  PermitPin pin{};
  bool take_over = false;         // also a permit that is pinned to another machine
  bool limit_is_initial = false;  // a stored limit replaces `limit`
  bool transient = false;         // the admission does not store `limit`
};

// The semaphore at one revision, as the contender who is first at the gate sees it.
struct Picture {
  std::optional<StoredLimit> limit{};  // nullopt: there is none yet
  std::vector<Holder> holders{};
  std::vector<Run> runs{};
};
// The read of all that a Picture has.
Get picture_request(const Keys& keys);
// Reads the state of a semaphore from its keys, which must include the timers. Errc::refused: the
// limit cannot be read.
Result<Picture> picture_of(const Keys& keys, const std::vector<KeyValue>& kvs);

// The limit that the holders of a transient semaphore carry; nullopt: none does.
std::optional<StoredLimit> transient_limit_of(const std::vector<Holder>& holders);

// The limit that applies to this demand. Errors: invalid_argument: the demand names another limit
// than the stored one, or its weight can never fit; not_found: nobody has set a limit yet.
Result<StoredLimit> limit_for(const Demand& demand, const std::optional<StoredLimit>& stored);

// One transaction admits at most so many waiters. etcd allows it 128 operations, including nested
// ones, and an admission has a few of its own.
inline constexpr std::size_t kLargestBatch = 32;

// What the holders take up, as one contender sees it.
struct Usage {
  std::int64_t revision = 0;  // holders that were admitted after this revision are missing
  std::int64_t weight = 0;
  std::int64_t zone_weight = 0;             // of the holders in the contender's zone
  std::vector<std::int64_t> free_slots{0};  // the lowest; a HolderTable finds kLargestBatch
};

// The rule of admission: the semaphore is not frozen, and both it and the demand's zone have room.
bool admits(const StoredLimit& limit, const Usage& usage, const Demand& demand);
bool zone_has_room(const StoredLimit& limit, const Usage& usage, const Demand& demand);

// The holder that has the demand's id; nullptr: none.
const Holder* holder_of_id(const std::vector<Holder>& holders, const std::string& id);

// Errc::refused: the demand may not take over the durable permit that `who` holds with this pin.
Result<void> check_pin(const Demand& demand, const PermitPin& pin, const HolderInfo& who);

// Holds while no holder's key is newer than `revision`.
Compare none_admitted_since(const Keys& keys, std::int64_t revision);
// Holds while no key from `first` to before `end` is newer than `revision`.
Compare none_created_since(const std::string& first, const std::string& end, std::int64_t revision);

// Returns the failed runs that are not counted yet, kMostFailures at most, in the form in which
// they are stored once they are counted. A run has failed if its holder died, reported a failure or
// passed its deadline.
inline constexpr std::size_t kMostFailures = 32;
std::vector<Run> uncounted_failures(const Picture& picture, std::int64_t wall_clock_ms);
// Like uncounted_failures(), but returns none if the semaphore has no failure budget.
std::vector<Run> failures_to_count(const Picture& picture, std::int64_t wall_clock_ms);
// The next deadline of a holder that has no timer; nullopt: none.
std::optional<std::int64_t> next_deadline_ms(const Picture& picture, std::int64_t wall_clock_ms);

// Adds `failures` (may be empty) to the count, and freezes the semaphore if its budget is spent.
StoredLimit with_failures(StoredLimit limit, const std::vector<Run>& failures);
// Freezes it for an operator's `reason`. If failures have frozen it, their reason stays, too.
StoredLimit frozen_by_operator(StoredLimit limit, const std::string& reason);
// The transaction that counts `failures`, unless they or the limit have changed since the read.
Txn counting(const Keys& keys, const StoredLimit& limit, const std::vector<Run>& failures);
// Lets the transaction store these runs as counted, unless they have changed since they were read.
void store_counted(Txn& txn, const Keys& keys, const std::vector<Run>& failures);

}  // namespace conclave::semaphore
