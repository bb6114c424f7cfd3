#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "conclave/base/clock.h"
#include "conclave/semaphore/admission.h"
#include "conclave/semaphore/session_cache.h"
#include "conclave/session/turn/claim.h"

namespace conclave::semaphore {

// What happens to the stored record of a run (the holder's job) when its permit is released.
enum class RunEnd : std::uint8_t {
  finished,             // the release deletes the run and its checkpoint
  finished_if_in_time,  // `finished` before the deadline, and `unfinished` after the deadline
  unfinished,           // the run and its checkpoint stay for the next holder with this id
  paused,               // like `unfinished`, but before the deadline it is no failure
  unused,               // the job has not begun, so a previous holder's record is restored
};

// The data that a PermitMachine shares with the handle that users have. The machine writes all but
// the atomic fields before it reports a wait or the grant; the handle writes `run_end` before the
// release.
struct PermitTerms {
  Demand demand{};
  Holder own{};                                 // the value of the permit's key
  bool taken_up = false;                        // a previous holder with this id did not finish
  std::optional<HolderInfo> taken_over_from{};  // the process whose durable permit was taken over
  bool uncounted = false;             // that process's run has failed, and is not counted yet
  bool has_run = false;               // the admission stores a record of the run
  std::optional<Run> replaced_run{};  // the record that the admission overwrites
  std::string ticket_end;             // the suffix of the contender's queue keys
  std::string run_key;
  std::string checkpoint_key;                     // empty: the permit has no id
  std::atomic<std::int64_t> ticket_revision = 0;  // see ticket(); 0: none is drawn yet
  std::atomic<bool> store_full = false;           // only a full store delays the admission
  std::atomic<RunEnd> run_end = RunEnd::finished;
  std::shared_ptr<session::Claim>
      id_lock{};  // see Keys::user_lock(); set before the machine starts
  // Ends the wait that frees `id_lock`. That wait would keep the claim in memory after its session.
  std::stop_source handle_gone{std::nostopstate};

  // Whether the run has a failure to count, as far as that is known without reading the timer.
  bool has_failed(std::int64_t wall_clock_ms) const {
    return uncounted || (own.timer.empty() && own.is_overdue(wall_clock_ms));
  }
};

struct PermitConfig {
  Demand demand{};
  LeaseId lease = 0;
  std::uint64_t nonce = 0;
  bool only_if_free = false;          // fail with would_block instead of waiting for a release
  Instant deadline = Instant::max();  // when the wait times out
  Duration hold_for{};                // a durable permit is overdue after this time; 0 means never
  std::shared_ptr<PermitTerms> terms = std::make_shared<PermitTerms>();
  // Whether `demand.limit` has matched the stored limit. The attempts of one wait share this flag.
  std::shared_ptr<std::atomic<bool>> limit_has_matched = std::make_shared<std::atomic<bool>>();
  // A contender without a cache reads all that it needs, admits only itself, and is admitted by
  // nobody else.
  std::shared_ptr<SessionCache> cache{};
  std::int64_t fewest_cached_holders = 48;  // fewer are cheaper to read than to follow
};

}  // namespace conclave::semaphore
