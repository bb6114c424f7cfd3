#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/session/queue.h"
#include "conclave/store/store.h"

// Takes a lock, a leadership or a permit away without letting the next waiter in beside its holder.
// The hold's key moves to a lease that nobody renews, and that lasts as long as the holder's own
// lease would. So a break ends by itself. The KEYS.md of each recipe has the stored form.
namespace conclave::session {

// The value of a lock or a permit says that it is being broken.
inline bool is_broken(std::string_view value) {
  return value.starts_with("broken_lease=");
}
// A leader's value belongs to its user, so the id of the key's lease says it instead.
bool is_broken_leader(const KeyValue& kv);
// The nonce for a candidate's key. It tells a breaker that the candidate looks out for a break.
constexpr std::uint64_t candidate_nonce(std::uint64_t nonce) {
  return (nonce & ~std::uint64_t{0xffff0000}) | 0xb4ea0000;
}

// False for a candidate. Other clients give only the keys of their elections a value.
bool is_lock_contender(const Contender& one);
// The lease whose end shows that the holder has stopped, even after the key has left it.
LeaseId session_lease_of(const Contender& holder);

struct BreakWrite {
  Txn txn;
  std::optional<Duration> ttl{};  // of the new lease that its Put needs
  LeaseId lease = 0;              // the id to ask for; 0: any
  bool ends_session = false;      // the holder will not notice the write; see may_end_session()
};
// `session` is the state of session_lease_of(holder), and `random` is a new number for each call.
// nullopt: only wait.
std::optional<BreakWrite> next_break_write(const Contender& holder, const LeaseInfo& session,
                                           std::uint64_t random);
// Whether a leader's session, after its key has left it, holds nothing that a successor waits for.
bool may_end_session(const LeaseInfo& session);

// The functions below block.

// Tries the write that is due, in one transaction with the compares and writes of `with`. Returns
// false if none is due. Otherwise read the holder's key again, and repeat the call.
Result<bool> write_break(Store& store, const Contender& holder, bool force, const Txn& with = {});
// Calls `advance` until it says that the holder has gone. Errors: see BreakOptions.
Result<void> await_break(Store& store, const BreakOptions& options,
                         const std::function<Result<bool>()>& advance);

// Makes the writes that are due in the queue `name`. Returns true if that holder has gone.
Result<bool> advance_break(Store& store, const std::string& name, Fence fence, bool force = false);
// See Mutex::break_holder().
Result<void> break_holder(Store& store, const std::string& name, Fence fence,
                          const BreakOptions& options);

}  // namespace conclave::session
