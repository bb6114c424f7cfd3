#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/base/result.h"
#include "conclave/semaphore/limit.h"
#include "conclave/semaphore/semaphore_state.h"
#include "conclave/session/key_part.h"
#include "conclave/session/key_roots.h"
#include "conclave/session/queue.h"
#include "conclave/store/types.h"

namespace conclave::semaphore {

// The keys of a semaphore and their values. KEYS.md describes each key.
//
// In a key, a holder without a zone has an empty ZONE, and a run without an id has the ID "+NONCE".
// No key begins with "NAME/", because a lock with the same name would wait for that key.

using session::check_part;
using session::decode_part;
using session::encode_part;

struct Keys {
  explicit Keys(std::string_view name);

  std::string root{};
  std::string limit{};
  std::string gate{};     // "…/g/"
  std::string holders{};  // "…/h/"
  std::string timers{};   // "…/o/"
  std::string runs{};     // "…/r/"
  std::string zones{};    // "…/z/"

  std::string queue(std::string_view zone) const { return zones + encode_part(zone) + "/"; }
  std::string zone_of(std::string_view key_in_queue) const;
  std::string zone_holders(std::string_view zone) const {
    return holders + encode_part(zone) + "/";
  }
  std::string holder(std::string_view zone, std::string_view id, std::string_view nonce) const {
    return zone_holders(zone).append(encode_part(id)).append("+").append(nonce);
  }
  std::string checkpoint(std::string_view id) const { return root + "c/" + encode_part(id); }
  std::string run(std::string_view id) const;
  std::string timer(std::string_view id) const { return timers + encode_part(id); }
  std::string receipt(std::string_view id, const PermitPin& pin) const;
  std::string latest_pin(std::string_view id) const { return root + "e/" + encode_part(id); }
  std::string user_lock(std::string_view id) const { return root + "a/" + encode_part(id); }
};

// Like check_part(), but also rejects ids that look like the generated "+<nonce>" ids.
Result<void> check_id(std::string_view id);
inline bool is_generated_id(std::string_view id) {
  return id.starts_with('+');
}

// While a permit is being broken, this key counts in place of the holder's key.
inline constexpr std::string_view kStandInSuffix = "+broken";
inline std::string stand_in_key(const std::string& holder_key) {
  return holder_key + std::string(kStandInSuffix);
}

// Tickets of waiters that have read the store at `revision`.
std::string ticket(std::int64_t revision, std::uint64_t nonce);
inline std::string ticket_of(const std::string& waiter_key) {
  return waiter_key.substr(waiter_key.rfind('/') + 1);
}

struct StoredLimit {
  SemaphoreLimit limit{};
  bool frozen = false;
  std::string reason{};           // why it is frozen
  std::int64_t failures = 0;      // since an operator last cleared them
  std::int64_t mod_revision = 0;  // 0: it has no key

  std::string encode() const;
  static std::optional<StoredLimit> decode(const KeyValue& kv);
};

struct Holder {
  std::string key{};
  std::int64_t create_revision = 0;
  std::string zone{};
  std::string id{};   // empty: it has none
  std::string run{};  // the id of its run: `id`, or "+<nonce>"
  bool durable = false;
  std::int64_t weight = 1;
  std::int64_t slot = 0;
  std::int64_t deadline_ms = 0;  // by the wall clock; 0: none
  HolderInfo info{};
  PermitPin pin{};
  // When it got this pin, by its wall clock, but later than every pin of its id before it.
  std::int64_t pinned_ms = 0;
  // The key of the timer that measures the deadline. It is empty if release 0.2 or earlier has
  // written the holder, or if the deadline is shorter than any lease.
  std::string timer{};
  bool timer_running = true;  // not stored: whoever reads the timer sets it
  // A transient semaphore has no key for its limit, so each holder carries that key's value.
  std::string transient_limit{};
  bool admissible = false;  // of a waiter: another waiter may admit it
  bool reserved = false;    // another waiter has admitted this id, and its owner has yet to confirm
  std::int64_t batch = 1;   // how many waiters the transaction that admitted it has included
  bool broken = false;      // not stored: this is the stand-in of a permit that is being broken

  bool is_overdue(std::int64_t wall_clock_ms) const {
    if (!timer.empty()) return !timer_running;
    return deadline_ms != 0 && deadline_ms <= wall_clock_ms;
  }
  std::chrono::milliseconds hold_for() const {
    return std::chrono::milliseconds(deadline_ms == 0 ? 0 : deadline_ms - info.since_ms);
  }
  std::string encode() const;  // the value
  // nullopt: not a holder's key. A key with an unreadable value counts as a holder of weight 1.
  static std::optional<Holder> decode(const Keys& keys, const KeyValue& kv);
};

// The stand-in that does not exist yet, as session/turn/key_break.h takes it. It has the holder's
// share of the limit, but no pin or deadline. `session` is the lease of the holder's process.
Contender stand_in_of(const Holder& holder, LeaseId session);

// The value of Keys::latest_pin(), and the way back.
std::string encode_latest_pin(std::int64_t pinned_ms);
std::int64_t latest_pin_ms(std::string_view value);

// Parses the weight from a waiter's or a holder's value; the default is 1.
std::int64_t weight_of(std::string_view value);
// Parses the slot from a holder's value; the default is 0.
std::int64_t slot_of(std::string_view value);

struct Run {
  enum class State : std::uint8_t {
    running,  // if the run has no holder, its holder has died
    failed,   // its holder reported a failure
  };
  static constexpr std::string_view kHolderDied = "its holder died";   // stored as a `reason`
  static constexpr std::string_view kPaused = "paused by its holder";  // likewise

  std::string id{};
  std::int64_t mod_revision = 0;
  State state = State::running;
  std::string reason{};  // of a failure
  bool counted = false;  // as a failure, towards the budget
  HolderInfo info{};

  // A pause has no field of its own, because earlier releases drop fields that they do not know.
  static Run paused(const HolderInfo& info) {
    return {.reason = std::string(kPaused), .counted = true, .info = info};
  }
  bool is_paused() const { return state == State::running && reason == kPaused; }

  std::string encode() const;
  static std::optional<Run> decode(const Keys& keys, const KeyValue& kv);
  static bool is_counted(std::string_view value);
};

}  // namespace conclave::semaphore
