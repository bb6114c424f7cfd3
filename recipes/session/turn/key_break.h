#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "conclave/session/queue.h"
#include "conclave/store/store.h"

// Breaks a lock without letting the next waiter in beside its holder; see lock/KEYS.md.
namespace conclave::session {

inline bool is_broken(std::string_view value) {
  return value.starts_with("broken_lease=");
}
// False for a candidate. Other clients give only the keys of their elections a value.
bool is_lock_contender(const Contender& one);
// The lease of the holder's session, even after the key has left it.
LeaseId session_lease_of(const Contender& holder);

struct BreakWrite {
  Txn txn;
  std::optional<Duration> ttl{};  // of the new lease that its Put needs
};
// `left` is the time that the session's lease has left, rounded down. nullopt: only wait.
std::optional<BreakWrite> next_break_write(const Contender& holder, Duration left);
// Makes the writes that are due, and blocks meanwhile. Returns true if that holder has gone.
Result<bool> advance_break(Store& store, const std::string& name, Fence fence);

}  // namespace conclave::session
