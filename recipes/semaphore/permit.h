#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "conclave/base/result.h"
#include "conclave/base/timeout.h"
#include "conclave/session/holding.h"
#include "conclave/session/queue.h"

namespace conclave {

namespace semaphore {
struct PermitTerms;
}

// A permit that is held until it is released, taken away, or lost with the session. Move-only. Only
// release() marks the work as done, and only if valid() is still true. The destructor returns the
// permit and waits up to a second for the store, but acts as if this process had died: a run with
// an id stays unfinished, and a durable permit stays held.
//
// Caveats. A process that is paused for longer than its session's TTL loses its permit without
// noticing, and works on beside the one that got it next: see session/holding.h. There are several
// holders at once, so there is no fence; what only one may write needs a Mutex. Permits that were
// given together even have guards with the same revision, and only their keys differ. A durable
// permit outlives session and process: if its release fails, it is held on until somebody releases
// it.
//
// Threads: as a Lock.
class [[nodiscard]] Permit : private Holding {
 public:
  Permit(Permit&&) noexcept = default;
  Permit& operator=(Permit&& other) noexcept;
  ~Permit();

  using Holding::async_lost;
  using Holding::guard;
  using Holding::key;
  using Holding::lost;
  using Holding::txn;
  using Holding::valid;
  using Holding::valid_until;
  using Holding::why_lost;

  // See Holding::heartbeat(). If a heartbeat is overdue, even a durable permit is lost. Its run
  // stays unfinished, with its checkpoint, and counts like that of a holder that has died.
  void heartbeat(Timeout within) const;

  std::int64_t weight() const;
  // A number from 0 on that no other holder has. It is below the limit that was in force when the
  // permit was given.
  std::int64_t slot() const;
  // True if an earlier holder of this id left its run unfinished; checkpoint() returns its
  // progress. For a durable permit that holder may be this program before a reboot.
  bool taken_up() const;
  // The process that held this durable permit before; nullopt: the permit is new.
  std::optional<HolderInfo> taken_over_from() const;

  // Read and save the run's progress, in a format of your choice. The store keeps the checkpoint
  // when the holder dies or fails, for the next holder of the same id. Both calls wait up to 5 s.
  // Errors: not_held: the permit is lost, and nothing was written. invalid_argument: the permit has
  // no id, or the checkpoint exceeds 1 MiB. Others: as for txn(). After unknown_outcome the
  // checkpoint may still be stored, but never in place of one that you have saved since.
  Result<std::optional<std::string>> checkpoint() const;  // nullopt: there is none
  Result<void> save_checkpoint(std::string bytes);

  // Says that the run has failed; release the permit afterwards. The failure counts towards the
  // semaphore's budget. The run and its checkpoint stay for the next holder of this id.
  Result<void> fail(const std::string& reason);

  // Lets the next one in, and ends the run: its checkpoint is removed, unless fail() was called.
  // Waits until the store has acknowledged, `timeout` at most. A second call does nothing and
  // succeeds. A run that is overdue counts as a failure all the same. Errors: as of
  // Lock::release().
  //
  // Once valid() is false, every form of release fails. The run stays unfinished, with its
  // checkpoint, and counts like that of a holder that has died.
  Result<void> release(Timeout timeout = std::chrono::seconds(5));
  // release() with a handler (session/handler.h). A run that is overdue stays unfinished.
  void async_release(Handler<void> done);
  // Call this instead of release() for an orderly stop in mid-work. It frees the permit, even a
  // durable one, and keeps the run and its checkpoint for the next holder of this id. The pause is
  // no failure, but a run that has failed or is overdue still counts as one. A transient semaphore
  // keeps the run only if it has a checkpoint. Waits and fails as release() does. A full store
  // cannot record the pause, so the permit stays taken until there is room or its session ends.
  Result<void> release_paused(Timeout timeout = std::chrono::seconds(5));
  void async_release_paused(Handler<void> done);
  // Call this instead of release() if the work has not begun. It leaves an earlier holder's run,
  // checkpoint and durable permit in place. If there was no earlier run, it removes this one with
  // its checkpoint, so use release_paused() once you have saved one.
  Result<void> release_unused(Timeout timeout = std::chrono::seconds(5));

 private:
  friend class Semaphore;
  // Keeps the run, and a durable permit, for the next holder with the same id.
  void leave_unfinished();
  void pause_run();
  Result<void> keep_run_if_lost();
  // Every release ends with one of these.
  Result<void> end(Timeout timeout);
  void async_end(Handler<void> done);
  Permit(std::shared_ptr<session::Claim> claim, std::shared_ptr<semaphore::PermitTerms> terms);

  std::shared_ptr<semaphore::PermitTerms> terms_;
};

}  // namespace conclave
