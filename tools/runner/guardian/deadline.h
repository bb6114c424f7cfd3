#pragma once

#include <chrono>
#include <cstdint>

#include "conclave/base/clock.h"

namespace conclave {

// How a command ends when the store goes away. Times are parts of the TTL, counted from when the
// last acknowledged renewal was sent:
//
//   1/10  the next renewal is sent, which may be the first that gets no answer
//   7/10  SIGTERM
//   8/10  SIGKILL
//   9/10  the validity of the lock ends (see Session)
//  10/10  the lease ends: others may hold the lock
//
// So a command survives an absence of half the TTL, with a tenth left for reconnecting and one
// renewal. These take up to 300 ms on a local network, so this holds for a TTL of 3 s and more.
// Above 30 s the margins no longer grow, and the command survives more than half of the TTL.
struct KillMargins {
  Duration terminate;  // from SIGTERM to the end: the command may still tidy up
  Duration kill;       // from SIGKILL to the end: a loaded machine needs time to reap
};
KillMargins margins_for(Duration ttl);
// How often the session of a command is to renew its lease.
std::chrono::milliseconds renew_interval_for(Duration ttl);
// How often the keeper is to pass the latest renewal on to the guardian.
Duration extend_interval_for(Duration ttl);

// Why a command is being, or has been, ended.
enum class EndCause : std::uint8_t {
  none = 0,       // it runs, or ended by itself
  leftovers = 1,  // it ended by itself and left processes behind
  deadline = 2,   // the validity of the lock ran out
  lost = 3,       // the lock is known to be lost
  abandoned = 4,  // the process that asked for it is gone, or has asked for its end
  overtime = 5,   // it has run for as long as it may
};

// Decides when the command is to be told to end and when it is killed. Pure: time is an argument.
//
// An ending is final: an extension that comes later does not save a command that was told to end.
// It only lets the command use its whole grace, unless the validity has already run short.
class KillSchedule {
 public:
  enum class Action : std::uint8_t { wait, terminate, kill };
  struct Decision {
    Action action;  // `terminate` is returned once, `kill` repeatedly
    Instant again_at;
  };

  // The default time from SIGTERM to SIGKILL.
  static constexpr Duration kGrace = std::chrono::seconds(2);
  // Time that processes left behind get to end by themselves, such as the tail of a pipeline.
  static constexpr Duration kLinger = std::chrono::milliseconds(300);
  // The same where they may be a daemon as well as a compressor that still has work.
  static constexpr Duration kTailLinger = std::chrono::seconds(10);
  // The same after a job. It has a limit, or a forgotten daemon would block all later runs.
  static constexpr Duration kJobLinger = std::chrono::minutes(10);

  // `overtime_at`: when the command is ended although the lock is still valid.
  KillSchedule(Duration ttl, Instant valid_until, Instant overtime_at = Instant::max(),
               Duration grace = kGrace);

  // The lock is now valid until `valid_until`.
  void extend(Instant valid_until);
  // Ends the command: with SIGKILL at once if the lock is lost, otherwise with SIGTERM and, after
  // the grace or when the lock's validity requires it, SIGKILL. Leftovers get SIGTERM only after
  // `linger`. If called again, cause() keeps the first cause, and the earlier times count.
  void end(EndCause cause, Instant now, Duration linger = kLinger);
  // Brings SIGKILL forward to `when`, and leaves cause() as it is.
  void kill_by(Instant when);

  Decision decide(Instant now);
  EndCause cause() const { return cause_; }
  // The same, unless something else has cut the wait for leftovers short.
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
