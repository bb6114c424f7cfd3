#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "conclave/base/printing.h"

namespace conclave {

// An error code, grouped by what the caller should do about it.
//
// The codes are stable, so programs may switch on them. Error::message may change between releases.
enum class Errc {
  // Nothing was acquired or changed, so you may try again. A few calls differ; see retry.h.
  would_block = 1,
  timed_out,
  cancelled,
  // The client could not reach any server, or could not reach the Raft leader. The request was
  // certainly not carried out.
  unavailable,
  // The request was sent but got no response, so it may have been carried out. Read the current
  // state before you write again.
  unknown_outcome,
  // The lock, leadership or session is no longer yours: acquire again, or open a new Session.
  not_held,
  session_lost,
  // The store has rejected the request.
  mismatch,            // a comparison in a transaction failed
  not_found,           // no such key, lease or member
  compacted,           // the requested revision was compacted away
  permission_denied,   // the user lacks the permission, or is not authenticated
  resource_exhausted,  // a quota or a limit of the store is reached
  refused,             // any other refusal; the message is the store's own
  // The request itself is wrong; the same request can never succeed.
  invalid_argument,
  // Errors on this host: files, sockets, child processes.
  io,
  corrupt,  // stored data is damaged
};

std::string_view name_of(Errc code);

// Gives the cause of an error in more detail than Errc. Check the reason instead of parsing the
// message. Later releases may add reasons, so give every switch a default case.
enum class ErrorReason : std::uint8_t {
  none,
  // The store rejected the request, or was replaced.
  store_full,           // the quota is reached (NOSPACE): puts and new leases are refused
  store_replaced,       // the store was wiped, restored, or replaced by a different cluster
  future_revision,      // the store has not reached the revision that was asked for
  lease_exists,         // the id requested for a new lease is already in use
  too_many_operations,  // a transaction exceeds the store's limit
  // Authentication.
  missing_right,       // the user is logged in, but no role of the user allows the request
  login_required,      // authentication is on, and the client has no user
  login_refused,       // the user is unknown, or the password is wrong
  token_invalid,       // the store does not know the token, or it has expired
  token_outdated,      // a user or a role has changed since the token was issued
  authentication_off,  // the client tried to log in, but authentication is off
  root_role_missing,   // authentication cannot be enabled until the user root has the role root
  // Why the cluster refused to change its members or its Raft leader.
  cluster_unhealthy,  // a member is unreachable, or has only just connected
  quorum_at_risk,     // too few started members would remain
  learner_behind,     // the learner has not caught up with the Raft leader
  not_a_voter,        // only a voting member can become Raft leader
  // Causes on the client's host.
  disk_full,       // the file system or the user's disk quota has no space left
  would_deadlock,  // a blocking call was made on the client's own thread
  loop_blocked,    // a callback or a handler has blocked the client's event loop
  // Causes of a lost session, in addition to store_replaced, login_refused and loop_blocked.
  renewal_overdue,  // the store did not confirm a lease renewal in time
  lease_gone,       // the store says that the lease was revoked or has expired
  session_closed,   // the program has closed the session, or has destroyed its client
};

// Describes a failure. The message is for people: it says what failed, on which name or path, and
// what to do. If you wrap an Error in a new Error, copy its `reason`.
struct Error {
  Errc code;
  std::string message;
  ErrorReason reason = ErrorReason::none;

  // Ignores `reason`, so that `error == Error{code, message}` holds for an error with any reason.
  friend bool operator==(const Error& a, const Error& b) {
    return a.code == b.code && a.message == b.message;
  }
};

// Returns the code and the message, as in "timed_out: the lock is still held". std::format and
// streams print the same; see printing.h.
std::string to_text(const Error& error);

// Returns an Errc::io error for a failed system call, such as "`what`: No space left on device".
// The reason is disk_full for ENOSPC and EDQUOT.
Error errno_error(const std::string& what, int error_number);

}  // namespace conclave
