#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/clock.h"
#include "conclave/base/result.h"
#include "conclave/session/fence.h"
#include "conclave/store/types.h"

namespace conclave {

// A contender's description of itself. It is the value of its key:
//
//   host=web-3
//   label=rollout
//   pid=4711
//   since_ms=1760000000000
//
// one "name=value" a line. Within a value a backslash is written as two, and a newline as \n.
// Readers skip names that they do not know.
struct HolderInfo {
  std::string label;
  std::string host;
  std::int64_t pid = 0;
  // When the contender began to wait, in milliseconds since 1970 by its own wall clock. Use it for
  // display only, because clocks differ.
  std::int64_t since_ms = 0;
  // Of a lock; written only if they are set.
  bool shared = false;               // "mode=shared": a reader
  std::int64_t detached_ttl_s = 0;   // no process renews its lease, which has this TTL
  std::vector<std::string> names{};  // "name.0", "name.1" …: all locks that it takes together

  std::string encode() const;
  // nullopt: the value has another form, so another client has written it.
  static std::optional<HolderInfo> decode(std::string_view value);
  // Describes this process, with `since_ms` set to the current time.
  static HolderInfo of_this_process(std::string label);
};

// One key in the queue of a name.
struct Contender {
  int position = 1;  // 1: the holder, or the first of the readers that hold
  std::string key;
  std::string value;  // as it stands in the store
  Fence fence;
  std::int64_t mod_revision = 0;
  LeaseId lease = 0;
  bool ours = false;  // made by this library; else by etcdctl, Go's concurrency, v3lock …
  std::optional<HolderInfo> info;  // nullopt: its value has another form
  // Our wall clock minus the contender's `since_ms`; never below 0. nullopt: unknown.
  std::optional<std::chrono::milliseconds> age;
  bool shared = false;  // a reader; all others are writers
  bool holds = false;   // it is the first, or a reader with only readers ahead
  bool broken = false;  // an operator is taking its hold away, and the next waiter still waits
};

// The holder and the waiters of a name at one revision, in the order in which they get their turn.
struct QueueState {
  std::int64_t revision = 0;
  std::vector<Contender> contenders;
  // Keys directly below "<name>/" that have no lease: somebody's data. They are no contenders, and
  // clients of this library pass over them. But etcdctl and Go's concurrency wait for them for
  // ever, and whoever queues behind those clients waits, too. Delete them, and keep data elsewhere.
  std::vector<std::string> strays{};
};

// The place of a waiting contender.
struct WaitStatus {
  int position = 0;                 // 2: the next in line; 0: not in the queue any more
  std::optional<Contender> holder;  // nullopt: it has just left
  std::chrono::milliseconds waited{};
  std::vector<std::string> strays{};  // see QueueState
  std::string name{};                 // of several locks: the one that this is about; else empty
};

// How to wait for a turn.
struct AcquireOptions {
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  // acquire() calls this on the waiting thread when it finds another contender ahead, whenever our
  // predecessor changes, and every `status_interval`. In a queue of more than 64 the status may be
  // old, by a tenth of a second for each contender. The callback may be slow, but acquire() waits
  // for it to return. If it throws, acquire() leaves the queue and passes the exception on.
  std::function<void(const WaitStatus&)> on_wait{};
  std::chrono::milliseconds status_interval{5000};
};

// How to take a lock, a leadership or a permit away from its holder.
//
// The holder learns of the break by lost(). The next waiter gets its turn when the holder has
// released its hold or closed its session, and at the latest when the holder's TTL has passed. The
// call blocks until then, and waits for a store that is away. If you break your own hold, it
// therefore blocks for a TTL, unless you set `force`.
//
// Errors: would_block, cancelled: `deadline` has passed, or `stop` was requested. The break has
// begun then, and ends by itself. refused: the store is full, so only `force` works.
struct BreakOptions {
  bool force = false;  // ends the hold at once, although its holder may still work
  std::stop_token stop{};
  std::optional<Instant> deadline{};
  std::function<void()> on_wait{};  // called once, on this thread, if the holder is slow to stop
};

}  // namespace conclave
