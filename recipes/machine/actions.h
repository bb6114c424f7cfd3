#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "conclave/base/backoff.h"
#include "conclave/base/clock.h"
#include "conclave/base/error.h"
#include "conclave/store/types.h"

namespace conclave::machine {

// The actions that a machine can ask its driver for. The driver carries them out in their order.

// The machine chooses the `request` id, and the driver passes it back with the response.
struct SendGet {
  std::uint64_t request = 0;
  Get get;
  Instant deadline;
};
struct SendTxn {
  std::uint64_t request = 0;
  Txn txn;
  Instant deadline;
  // If set, the transaction only creates or deletes a key in the lock's queue with this prefix, and
  // may be merged with others; see session/turn/txn_merger.h.
  std::string queue{};
};

struct SendGrant {
  LeaseId id;
  Duration ttl;
  Instant deadline;
};
struct SendRenew {
  LeaseId id;
  Instant deadline;
};
struct SendRevoke {
  LeaseId id;
  Instant deadline;
};

// A machine tells its watches apart by ids of its own choice.
enum class WatchId : std::uint32_t {};

// Ends an earlier watch of the same id. Once a watch has been stopped or replaced, the machine gets
// no more notices of it.
struct StartWatch {
  WatchId id{};
  Watch watch;
};
struct StopWatch {
  WatchId id{};
};

// A request times out after this long, unless the cluster is slow (see driver.h). The machine
// retries if it still needs the result.
constexpr Duration kRequestTimeout = std::chrono::seconds(3);

// Whether the same request may succeed later.
inline bool is_transient(Errc code) {
  return code == Errc::unavailable || code == Errc::unknown_outcome || code == Errc::timed_out ||
         code == Errc::cancelled;
}

// Whether a write that has ended with `error` may have been carried out, or may still arrive. Only
// `unavailable` rules that out: etcd even refuses the write that fills it, after carrying it out.
inline bool may_have_been_applied(const Error& error) {
  return error.code != Errc::unavailable;
}

// A user's own Store need not set reasons; its contract asks only for etcd's text.
inline bool has_reason(const Error& error, ErrorReason reason, std::string_view etcd_text) {
  return error.reason == ErrorReason::none ? error.message.ends_with(etcd_text)
                                           : error.reason == reason;
}

// Whether a grant was refused because its id is taken.
inline bool is_lease_taken(const Error& error) {
  return has_reason(error, ErrorReason::lease_exists, "lease already exists");
}

// Whether a read asked for a revision that the store has not reached. A store that had that
// revision once has been restored from a backup, or is another one.
inline bool is_future_revision(const Error& error) {
  return has_reason(error, ErrorReason::future_revision, "is a future revision");
}

// Whether the store takes no puts and grants no leases until it has room again (NOSPACE). etcd also
// gives this answer to the request that has filled it, which it has carried out.
inline bool is_store_full(const Error& error) {
  return error.code == Errc::resource_exhausted &&
         has_reason(error, ErrorReason::store_full, "database space exceeded");
}

// Whether a read has failed because the store does not have its revision: the store has compacted
// it, or was wiped or restored.
inline bool is_revision_gone(const Error& error) {
  return error.code == Errc::compacted || is_future_revision(error);
}

// The delays between the attempts of a machine.
constexpr Backoff kRetryBackoff(std::chrono::milliseconds(100), std::chrono::milliseconds(1600));

}  // namespace conclave::machine
