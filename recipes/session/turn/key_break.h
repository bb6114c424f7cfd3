#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/session/queue.h"
#include "conclave/store/store.h"

// Breaks a lock, a leadership or a permit, without letting the next waiter overlap with the holder.
// The holder's key moves to a lease that nobody renews, and that lasts as long as the holder's own
// lease would. So a break completes by itself. Each recipe's KEYS.md has the stored form.
namespace conclave::session {

// Whether the value of a lock's or a permit's key marks the key as being broken.
inline bool is_broken(std::string_view value) {
  return value.starts_with("broken_lease=");
}
// Like is_broken(), for a leader. The user owns the key's value, so the mark is in the lease id.
bool is_broken_leader(const KeyValue& kv);
// Marks the nonce in a candidate's key, to show that the candidate notices a forced removal.
constexpr std::uint64_t candidate_nonce(std::uint64_t nonce) {
  return (nonce & ~std::uint64_t{0xffff0000}) | 0xb4ea0000;
}

// True for a lock's key, false for a candidate's. Other clients give only election keys a value.
bool is_lock_contender(const Contender& one);
// Returns the holder's original lease, even after the key has moved to another lease. When the
// original lease ends, the holder has stopped.
LeaseId session_lease_of(const Contender& holder);

struct BreakWrite {
  Txn txn;
  std::optional<Duration> ttl{};  // of the new lease that its Put needs
  LeaseId lease = 0;              // the id to ask for; 0: any
  bool ends_session = false;      // the holder will not notice the write; see may_end_session()
};
// Returns the next write of a break, or nullopt if the caller only has to wait. `session` is the
// state of session_lease_of(holder), and `random` must be a new number for each call.
std::optional<BreakWrite> next_break_write(const Contender& holder, const LeaseInfo& session,
                                           std::uint64_t random);
// Whether a deposed leader's session may be revoked: it has only election and registry keys left.
bool may_end_session(const LeaseInfo& session);

// The functions below block.

// Sends the next write of a break, in one transaction with the compares and writes of `with`.
// Returns false if no write is due. Otherwise read the holder's key again, and repeat the call.
Result<bool> write_break(Store& store, const Contender& holder, bool force, const Txn& with = {});
// Calls `advance` until it says that the holder has gone. Errors: see BreakOptions.
Result<void> await_break(Store& store, const BreakOptions& options,
                         const std::function<Result<bool>()>& advance);

// Sends the due writes of a break in the queue `name`. Returns true once the holder is gone.
Result<bool> advance_break(Store& store, const std::string& name, Fence fence, bool force = false);
// See Mutex::break_holder().
Result<void> break_holder(Store& store, const std::string& name, Fence fence,
                          const BreakOptions& options);

}  // namespace conclave::session
