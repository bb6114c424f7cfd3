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

// The fields of a semaphore's limit that a command line names.
struct LimitFields {
  std::optional<Share> total{};
  std::optional<std::optional<Share>> zone{};  // an empty inner value: zones have no limit
  std::optional<std::int64_t> fleet{};
  std::optional<std::int64_t> failure_budget{};

  bool empty() const { return !total && !zone && !fleet && !failure_budget; }
  // Returns `limit` with these fields replaced. The result may lack the size of the fleet, which
  // may still have to be read from the store. Errors: invalid_argument, naming the field.
  Result<SemaphoreLimit> applied_to(SemaphoreLimit limit) const;
  // Errors: refused: the stored limit of the semaphore `name` differs; the text says in which
  // field, and how to change it.
  Result<void> check_agreement(const std::string& name, const SemaphoreLimit& stored) const;
};

struct SemaphoreHostOptions {
  std::string name{};
  std::string label{};
  PermitOptions permit{};  // with --pinned, it has the machine id of the state directory
  LimitFields limit{};
  bool pinned = false;
  bool resume_only = false;       // --resume
  std::string endpoints{};        // separated by commas
  bool limit_is_initial = false;  // a stored limit replaces `limit`
  bool transient = false;
};

// Decides how one process of `semaphore` gets its permit, and what becomes of the permit and the
// exit status after the command. Pure. Each input returns the next step, and the caller reports the
// end of that step by the input beside it. In between, a PinnedHost keeps a pinned permit.
//
// The command of a durable permit runs under the lock of its id (Keys::user_lock()). This machine
// takes that lock in place of the library, because it chooses the run under it. A pinned command
// outlasts its session, so its process also locks the permit's token in the state directory.
class SemaphoreHostMachine {
 public:
  enum class Step : std::uint8_t {
    read,     // on_read(): send semaphore::picture_request()
    pause,    // on_paused(): wait for pause_length(), unless the whole wait ends first
    lock_id,  // on_id_locked(): wait for the lock id_lock()
    request,  // on_permit(): ask the semaphore with permit_options() and first_limit()
    confirm,  // on_confirmed(): resume run() with a PinnedHost
    held,     // the command may start
    failed,   // error() says why
  };
  enum class EndStep : std::uint8_t {
    settle,   // on_settled(): --until or --settle
    record,   // on_recorded(): tell the store result(), and free the permit if that says so
    give_up,  // on_given_up(): leave the permit and its run as an earlier process has left them
    exit,     // outcome() says how
  };
  // What the latest attempt has waited for.
  enum class Obstacle : std::uint8_t { semaphore, id_lock, own_process, nothing_to_resume };

  // `host_name` and `command` are for messages. The tokens of new pins are drawn from `seed`.
  SemaphoreHostMachine(Host host, PermitLock& token_lock, SemaphoreHostOptions options,
                       std::string host_name, std::string command, std::uint64_t seed);

  // Begins an attempt with a new session. The arguments are those of WaitOptions.
  Step start(bool after_outage, Instant opened_at);
  Step on_read(const Result<GetResult>& answer, bool has_session);
  Step on_paused(const Result<void>& paused);
  Step on_id_locked(const Result<void>& locked);
  // The value is Permit::taken_over_from().
  Step on_permit(const Result<std::optional<HolderInfo>>& granted);
  // `is_held` is the result of PinnedHost::on_ended().
  Step on_confirmed(const Result<bool>& is_held, bool has_session);

  // `outcome` is what the command's end alone would make of this process. `lost`: the permit or
  // the lock of its id is known to be lost.
  EndStep on_command_end(const CommandEnd& end, const Outcome& outcome, bool lost);
  EndStep on_settled(Settled settled, int signal);
  EndStep on_recorded(const Result<void>& recorded);
  // Also for a permit that is given up before the command. The error is the reason for a loss.
  // `is_held`: the permit is held even so.
  EndStep on_given_up(const Result<void>& given_up, bool is_held);

  Duration pause_length() const { return pause_length_; }
  std::string id_lock() const { return semaphore::Keys(options_.name).user_lock(id()); }
  const PinnedRun& run() const { return run_; }
  const PermitOptions& permit_options() const { return options_.permit; }
  // The limit with which to create the semaphore; nullopt: it exists, and its limit stays.
  const std::optional<SemaphoreLimit>& first_limit() const { return first_limit_; }
  Obstacle obstacle() const { return obstacle_; }
  const Error& error() const { return error_.value(); }
  RunResult result() const { return result_of(ending_); }
  const Outcome& outcome() const { return outcome_; }
  std::string what() const;      // "the permit of upgrades"
  std::string own_name() const;  // "web-3 in upgrades"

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
  bool has_agreed_ = false;  // the flags have matched the stored limit once
  Obstacle obstacle_ = Obstacle::semaphore;

  // Of the present attempt.
  bool has_id_lock_ = false;
  Instant request_at_{};  // no new pinned permit is asked for before
  std::string new_token_{};
  std::string locked_token_{};
  PinnedRun run_{};
  std::optional<SemaphoreLimit> first_limit_{};
  std::optional<Error> limit_refusal_{};
  Duration pause_length_{};
  std::optional<Error> error_{};

  RunEnding ending_{};
  bool was_lost_ = false;  // while the command ran
  Outcome outcome_{};
};

}  // namespace conclave::runner
