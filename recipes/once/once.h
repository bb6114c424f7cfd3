#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "conclave/base/clock.h"
#include "conclave/base/lifetime.h"
#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/lock/mutex.h"
#include "conclave/once/job.h"
#include "conclave/session/queue.h"
#include "conclave/session/session.h"
#include "conclave/store/store.h"

namespace conclave {

namespace once {
struct Newest;
}
namespace session {
class WriteOrder;
}

struct OnceOptions {
  // The period between ticks, which is how often the machines call begin(). At least 1 s. All
  // machines should use the same value: `conclave status` notes a machine that began no run because
  // of a run with another one. If the gaps between ticks vary, give the shortest.
  std::chrono::milliseconds every{0};
  // The maximum number of runs per tick, including retries of runs that failed or died. The
  // default is one run, or five with `standby`. With more than one, the job must be idempotent.
  static constexpr int kDefaultAttempts = -1;
  int attempts = kDefaultAttempts;
  // Whether to wait while another machine runs the job, and to take over if that run fails or dies.
  bool standby = false;
  std::string label{};  // says what runs; list() shows it
  // When this machine asked, by its wall clock. nullopt: each begin() reads the clock.
  std::optional<std::chrono::system_clock::time_point> asked_at{};
  // Tells apart different jobs that were given one name by mistake; see TickAnswer::is_other_job.
  // It is stored, so it must hold no secret. Empty: nothing is compared.
  std::string command_digest{};

  int most_attempts() const { return attempts != kDefaultAttempts ? attempts : standby ? 5 : 1; }
};

// A run of a job that has begun here. It holds the job's lock, so no other run begins. Destroying
// it without finish() counts as the death of the run.
//
// Caveat: as with every lock, a process paused for longer than its session's TTL keeps working
// after another has taken over. Write through lock().txn(), or under lock().fence(). End the run
// with finish(): after commit_and_release() or release(), it counts as dead and may be repeated.
class [[nodiscard]] ActiveRun {
 public:
  const JobRun& record() const CONCLAVE_LIFETIME_BOUND { return run_; }
  Lock& lock() CONCLAVE_LIFETIME_BOUND { return lock_; }
  const Lock& lock() const CONCLAVE_LIFETIME_BOUND { return lock_; }

  // Names processes that the job had left running, and that you had to terminate. finish() records
  // them, and `conclave status` then reports that the run's work may be incomplete.
  void note_terminated(std::string processes) { run_.terminated = std::move(processes); }

  // Records the run's result and releases the lock. `status` 0 means success; after any other, a
  // machine retries if attempts are left. Waits up to `timeout` for the store. You may call it
  // after losing the lock: a recorded success prevents a takeover that has not happened yet.
  // Errors: not_found: somebody has deleted the record. unavailable, unknown_outcome: no response;
  // another machine may consider the run dead and repeat it. resource_exhausted: the store stayed
  // full. After these three the lock is kept, and you may call it again.
  //
  // Give status 0 only if the work is complete, and not if you left it because the lock was lost.
  Result<void> finish(int status, Timeout timeout = std::chrono::seconds(5));

 private:
  friend class Once;
  ActiveRun(Store& store, Lock lock, JobRun run, KeyValue stored);

  Store* store_;
  Lock lock_;
  JobRun run_;
  KeyValue stored_;  // the record's key, as it was made
  Instant began_;
  std::shared_ptr<session::WriteOrder> results_;
};

// The answer to begin().
struct TickAnswer {
  TickState state = TickState::due;
  std::optional<ActiveRun> run{};  // if due: it has begun here
  std::optional<JobRun> newest{};  // if not due: the run that determined `state`
  // If left out: no other machine is known to have recorded that, so this one should report it.
  bool first_to_notice = false;
  // If not due: the name stands for another job in this tick, so the caller's work is not done.
  // Either this host has asked with another `command_digest`, or the run has both another digest
  // and another period.
  bool is_other_job = false;
};

// Lets one of many machines run a job at each tick, while all of them ask at about the same time,
// from the same crontab line perhaps.
//
// Promises: once a run has succeeded, the job runs no more at that tick; never two runs at once.
// Whoever asks after a silence of clearly more than half of `every` begins the next tick. Clocks
// that differ by less than half of `every` do no harm. Whoever finds a run that has failed or died
// takes over, up to `attempts` runs a tick.
//
// Caveats. With several attempts, a job must tolerate being repeated: if its machine dies just as
// it finishes, nobody learns the result. A dead run is retried only if a machine is on standby or
// asks again within half of `every`. If a run takes longer than `every`, the ticks during it are
// left out, which list() shows; a standby machine runs the job afterwards for the tick at which it
// asked.
//
// A job has nothing to do with a lock, an election or a semaphore of the same name. Threads: any.
// Lifetime: the Session should outlive the Once.
//
//   Once report(session, "report", {.every = std::chrono::hours(1)});
//   Result<TickAnswer> tick = report.begin();
//   if (!tick) return tick.error();
//   if (tick->run) return tick->run->finish(write_report(tick->run->lock().lost()) ? 0 : 1);
class Once {
 public:
  Once(Session& session, std::string name, OnceOptions options);

  // Begins a run if one is due, and otherwise returns the reason. Call it again at each tick.
  //
  // Blocks until it is decided which machine runs the job. If a run was going on before the call,
  // that includes waiting until its holder renews its lease, or until the run or the lease ends. So
  // under_way and left_out mean that the holder was alive after this call began. A standby machine
  // that does not take over blocks until the other's run succeeds. During a store outage the call
  // waits for as long as the session lives.
  //
  // At `wait.deadline` it takes up to 5 s more to learn the state, and returns that. Set a deadline
  // at most `every` ahead. After an error no run has begun here. Errors: those of check(), and
  // those of Mutex::acquire() except not_held; invalid_argument if the session is a lasting one;
  // would_block if it is still unknown after those 5 s whether the holder is alive.
  Result<TickAnswer> begin(const AcquireOptions& wait = {});
  Result<TickAnswer> begin(const std::convertible_to<std::stop_token> auto& stop) {
    return begin({.stop = stop});
  }

  // invalid_argument, with the field's name.
  static Result<void> check(const std::string& name, const OnceOptions& options);

  // The job with that name or, if it is empty, all jobs. `store` may be a Client. Errors: those of
  // a read.
  static Result<JobList> list(Store& store, const std::string& name = {});
  // Forgets the runs of a job, so that `conclave status` no longer expects it. A machine that asks
  // afterwards finds the job due. Blocks for 5 s at most in each request. Errors: not_found;
  // refused: it is running; those of a transaction.
  static Result<void> retire(Store& store, const std::string& name);

 private:
  struct Call;
  Result<TickAnswer> ask(Call& call, const AcquireOptions& wait, bool is_over);
  Result<bool> is_holder_alive(Call& call, const once::Newest& newest, const std::stop_token& stop);
  Result<TickAnswer> begin_under(const Call& call, Lock lock, const std::stop_token& stop);
  Result<TickAnswer> begin_after(const Call& call, once::Newest newest, Lock& lock);

  std::shared_ptr<session::SessionCore> session_;
  bool is_session_lasting_;
  std::string name_;
  OnceOptions options_;
  Mutex mutex_;
};

}  // namespace conclave
