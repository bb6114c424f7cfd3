#pragma once

#include <condition_variable>
#include <filesystem>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "conclave/base/result.h"
#include "conclave/lock/mutex.h"
#include "conclave/runner/pin_directory.h"
#include "conclave/runner/pin_keeper.h"
#include "conclave/session/session.h"

namespace conclave::runner {

// A pinned permit in use: runs its PinMachine, and carries what that reports to the machine's
// directory and to stderr. Destroying it leaves the permit held.
//
// Threads: one user at a time. Lifetime: the store and the directory must outlive it, and the
// caller must have locked the run's token there.
class PinnedPermit {
 public:
  // `what`: "the permit of upgrades". `quiet`: says nothing about a store that is away.
  PinnedPermit(Store& store, const PinDirectory& directory, PinnedRun run, std::string what,
               bool quiet);
  PinnedPermit(const PinnedPermit&) = delete;
  PinnedPermit& operator=(const PinnedPermit&) = delete;
  ~PinnedPermit();

  // Blocks until the store shows the permit (true), since another machine may have taken it over
  // while this one was down. False: there is nothing to go on with, because it was taken away, or
  // this call has only recorded the result of an earlier process. Errors: cancelled; unavailable:
  // `deadline` has passed; io; the store's refusals.
  Result<bool> take_up(const std::stop_token& stop, Instant deadline);

  // Call it before the command starts. Holds the lock of the permit's id whenever the store can be
  // reached, so that a machine that is to take over waits for the command's end.
  void use(Lock lock, const SessionOptions& options);

  const semaphore::Holder& holder() const { return first_holder_; }
  const std::filesystem::path& checkpoint_path() const { return checkpoint_path_; }
  std::stop_token lost() const { return lost_.get_token(); }

  // Saves the result on this machine, and blocks until the store has it, for however long that is
  // away or full. Errors: not_held: the permit was taken away. After the others, cancelled and the
  // store's refusals, the next take_up() records the result.
  Result<void> finish(const RunResult& result, const std::stop_token& stop);
  // Errc::not_held, with the reason, if the permit is lost; this machine then forgets it.
  Result<void> check_held();

 private:
  // Waits a moment for facts, and acts on them. Errors: io.
  Result<void> tend(const std::stop_token& stop);
  Result<void> hear(const PinFact& fact);
  Result<void> pass_checkpoint();
  // Returns once `done()`, the permit is lost, or the result is recorded.
  template <class Done>
  Result<void> tend_until(const std::stop_token& stop, Instant deadline, Done done);
  Result<void> settle_recorded();
  void stand_in_queue(Lock lock, const SessionOptions& options, const std::stop_token& stop);

  Store& store_;
  const PinDirectory& directory_;
  const std::string what_;
  const bool quiet_;
  const std::filesystem::path checkpoint_path_;
  const std::string lock_name_;
  std::shared_ptr<PinKeeper> keeper_;
  semaphore::Holder first_holder_;

  // Of whoever tends: `tender_` while it runs, otherwise the user.
  PinnedRun run_;
  bool held_ = false;
  bool recorded_ = false;
  std::optional<std::string> taken_;
  std::optional<Error> trouble_;
  std::optional<std::string> checkpoint_;

  std::mutex mutex_;
  std::condition_variable_any heard_;
  std::vector<PinFact> facts_;
  std::stop_source lost_;
  std::jthread tender_;
  std::jthread queuer_;
};

}  // namespace conclave::runner
