#pragma once

#include <chrono>
#include <cstdint>

#include "conclave/base/clock.h"

namespace conclave {

// How a command is terminated when the cluster is unreachable. Times are fractions of the TTL,
// counted from when the last acknowledged renewal was sent:
//
//   1/10  the next renewal is sent, which may be the first that gets no response
//   7/10  SIGTERM
//   8/10  SIGKILL
//   9/10  the validity of the lock ends (see Session)
//  10/10  the lease ends: others may hold the lock
//
// So a command survives an outage of half the TTL, with a tenth left for reconnecting and one
// renewal. Those take up to 300 ms on a local network, so this holds for a TTL of 3 s and more.
// Above 30 s the margins no longer grow, and the command survives more than half of the TTL.
struct KillMargins {
  Duration terminate;  // from SIGTERM until the lock's validity ends; time to clean up
  Duration kill;       // from SIGKILL until then; a loaded host needs time to reap
};
KillMargins margins_for(Duration ttl);
// How often the session must renew its lease while a command runs.
std::chrono::milliseconds renew_interval_for(Duration ttl);
// How often the process that holds the lock must pass the latest renewal on to the guardian.
Duration extend_interval_for(Duration ttl);

enum class EndCause : std::uint8_t {
  none = 0,       // the command is running, or has exited by itself
  leftovers = 1,  // the command has exited, and left processes behind
  deadline = 2,   // the validity of the lock ran out
  lost = 3,       // the lock is known to be lost
  abandoned = 4,  // the process that started the command is gone, or has asked to terminate it
  overtime = 5,   // the command has exceeded its maximum runtime
};

// Decides when the command gets SIGTERM and SIGKILL. It does no I/O, and gets the time passed in.
//
// Termination is final: once it has begun, a later extension does not save the command. The
// extension only lets the command use its whole grace period, unless the lock was already expiring.
class KillSchedule {
 public:
  enum class Action : std::uint8_t { wait, terminate, kill };
  struct Decision {
    Action action;  // `terminate` is returned once, `kill` repeatedly
    Instant again_at;
  };

  // The default time from SIGTERM to SIGKILL.
  static constexpr Duration kGrace = std::chrono::seconds(2);
  // How long leftover processes, such as the tail of a pipeline, get to exit by themselves.
  static constexpr Duration kLinger = std::chrono::milliseconds(300);
  // Like kLinger, where a leftover may be either a daemon or a compressor that still has work.
  static constexpr Duration kTailLinger = std::chrono::seconds(10);
  // Like kLinger, after a job. Without a limit, a forgotten daemon would block all later runs.
  static constexpr Duration kJobLinger = std::chrono::minutes(10);

  // At `overtime_at`, the command is terminated even if the lock is still valid.
  KillSchedule(Duration ttl, Instant valid_until, Instant overtime_at = Instant::max(),
               Duration grace = kGrace);

  // The lock is now valid until `valid_until`.
  void extend(Instant valid_until);
  // Terminates the command. If the lock is lost, SIGKILL is sent at once. Otherwise SIGTERM comes
  // first (for leftovers, after `linger`), and SIGKILL after the grace period or before the lock
  // expires. If this is called again, cause() keeps the first cause, and the earlier times count.
  void end(EndCause cause, Instant now, Duration linger = kLinger);
  // Brings SIGKILL forward to `when`, and leaves cause() as it is.
  void kill_by(Instant when);

  Decision decide(Instant now);
  EndCause cause() const { return cause_; }
  // Like cause(), but if another cause has cut the wait for leftovers short, returns that cause.
  EndCause final_cause() const { return final_cause_; }

 private:
  void note(EndCause cause);

  KillMargins margins_;
  Instant overtime_at_;
  Duration grace_;
  Instant valid_until_;
  Instant terminate_at_ = Instant::max();
  Instant kill_at_ = Instant::max();
  EndCause cause_ = EndCause::none;
  EndCause final_cause_ = EndCause::none;
  bool terminated_ = false;
};

}  // namespace conclave
