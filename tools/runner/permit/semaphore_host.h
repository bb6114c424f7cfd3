#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "conclave/base/random.h"
#include "conclave/runner/permit/pinned_run.h"
#include "conclave/semaphore/admission.h"
#include "conclave/semaphore/limit.h"
#include "conclave/semaphore/semaphore.h"

namespace conclave::runner {

// The fields of a semaphore's limit that were given on the command line.
struct LimitFields {
  std::optional<Share> total{};
  std::optional<std::optional<Share>> zone{};  // the limit per zone; an inner nullopt removes it
  std::optional<std::int64_t> fleet{};
  std::optional<std::int64_t> failure_budget{};

  bool empty() const { return !total && !zone && !fleet && !failure_budget; }
  // Returns `limit` with these fields replaced. The result may lack the fleet size, which the
  // caller may still have to read from the store. Errors: invalid_argument, naming the field.
  Result<SemaphoreLimit> applied_to(SemaphoreLimit limit) const;
  // Fails with `refused` if these fields differ from the `stored` limit of the semaphore `name`.
  // The message says which field differs, and how to change it.
  Result<void> check_agreement(const std::string& name, const SemaphoreLimit& stored) const;
};

struct SemaphoreHostOptions {
  std::string name{};
  std::string label{};
  PermitOptions permit{};  // the permit to request; with --pinned, it includes the machine id
  LimitFields limit{};
  bool pinned = false;
  bool resume_only = false;       // if true (--resume), no new permit is requested
  std::string endpoints{};        // the cluster's endpoints, separated by commas
  bool limit_is_initial = false;  // if true, a limit in the store overrides `limit`
  bool transient = false;
};

// A state machine for one `semaphore` process. It decides how to get the permit, and what happens
// to the permit and the exit status after the command. Each on_...() method returns the next step.
// The caller carries that step out, and then calls the method that is listed beside the step.
//
// The command of a durable permit runs under a lock on the permit's id (Keys::user_lock()). This
// class takes that lock itself, because it must hold the lock while it chooses the run to resume.
// The command of a pinned permit outlives its session, so a PinnedHost keeps that permit, and the
// process also locks the permit's token in the state directory.
class SemaphoreHostMachine {
 public:
  enum class Step : std::uint8_t {
    read,     // on_read(): send semaphore::picture_request()
    pause,    // on_paused(): wait for pause_length(), unless the whole wait ends first
    lock_id,  // on_id_locked(): wait for the lock id_lock()
    request,  // on_permit(): ask the semaphore with permit_options() and first_limit()
    confirm,  // on_confirmed(): resume run() with a PinnedHost
    held,     // the command may start
    failed,   // the permit was not acquired, and error() says why
  };
  enum class EndStep : std::uint8_t {
    settle,   // on_settled(): wait for --until or --settle
    record,   // on_recorded(): record result(); release the permit if result().frees
    give_up,  // on_given_up(): leave the permit and its run as they were before
    exit,     // exit with outcome()
  };
  // What blocked the latest attempt to get the permit.
  enum class Obstacle : std::uint8_t { semaphore, id_lock, own_process, nothing_to_resume };

  // `host_name` is this machine's name, and `command` names COMMAND in messages. `seed` initializes
  // the random generator for the tokens of new pinned permits.
  SemaphoreHostMachine(Host host, PermitLock& token_lock, SemaphoreHostOptions options,
                       std::string host_name, std::string command, std::uint64_t seed);

  // Begins an attempt with a new session. `after_outage` is true if an outage or a lost session
  // preceded the attempt. `opened_at` is when the new session was opened.
  Step start(bool after_outage, Instant opened_at);
  Step on_read(const Result<GetResult>& response, bool has_session);
  Step on_paused(const Result<void>& paused);
  Step on_id_locked(const Result<void>& locked);
  // On success, `granted` names the process that held this durable permit before, if there was one.
  Step on_permit(const Result<std::optional<HolderInfo>>& granted);
  // `is_held` is true if the permit is confirmed and the command may run.
  Step on_confirmed(const Result<bool>& is_held, bool has_session);

  // `outcome` is the exit status that follows from the command's end alone. `lost` is true if the
  // permit or the lock on its id is known to be lost.
  EndStep on_command_end(const CommandEnd& end, const Outcome& outcome, bool lost);
  EndStep on_settled(Settled settled, int signal);
  EndStep on_recorded(const Result<void>& recorded);
  // Call this whenever the permit is given up, even before the command starts. `given_up` is an
  // error if the permit or its lock was lost. `is_held` is true if the permit is still held.
  EndStep on_given_up(const Result<void>& given_up, bool is_held);

  Duration pause_length() const { return pause_length_; }
  std::string id_lock() const { return semaphore::Keys(options_.name).user_lock(id()); }
  const PinnedRun& run() const { return run_; }
  const PermitOptions& permit_options() const { return options_.permit; }
  // Returns the limit with which to create the semaphore, or nullopt to keep the stored limit.
  const std::optional<SemaphoreLimit>& first_limit() const { return first_limit_; }
  Obstacle obstacle() const { return obstacle_; }
  const Error& error() const { return error_.value(); }
  RunResult result() const { return result_of(ending_); }
  const Outcome& outcome() const { return outcome_; }
  std::string what() const;      // returns a text such as "the permit of upgrades"
  std::string own_name() const;  // returns a text such as "web-3 in upgrades"

 private:
  const std::string& id() const { return options_.permit.id; }
  Step begin();
  Step decide(const semaphore::Picture& picture);
  Result<void> choose_run(const semaphore::Holder* earlier);
  Result<void> agree_on_limit(const semaphore::Picture& picture, bool has_permit);
  Error no_limit() const;
  Step lock_token();
  void unlock_token();
  Step pause(Duration length, std::optional<Error> cause = std::nullopt);
  Step fail(Error error);
  EndStep record();
  std::string release_line() const;
  std::string stays_held() const;

  Host host_;
  PermitLock& token_lock_;
  SemaphoreHostOptions options_;
  std::string host_name_;
  std::string command_;
  Random random_;
  bool has_agreed_ = false;  // true once the flags have matched the stored limit
  Obstacle obstacle_ = Obstacle::semaphore;

  // The following fields describe the current attempt.
  bool has_id_lock_ = false;
  Instant request_at_{};  // the earliest time at which to request a new pinned permit
  std::string new_token_{};
  std::string locked_token_{};
  PinnedRun run_{};
  std::optional<SemaphoreLimit> first_limit_{};
  std::optional<Error> limit_refusal_{};
  Duration pause_length_{};
  std::optional<Error> error_{};

  RunEnding ending_{};
  bool was_lost_ = false;  // true if the permit was lost while the command ran
  Outcome outcome_{};
};

}  // namespace conclave::runner
