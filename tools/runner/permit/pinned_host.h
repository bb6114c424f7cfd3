#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/runner/permit/host.h"
#include "conclave/runner/permit/pin_keeper.h"

namespace conclave::runner {

// Decides what one process of `semaphore --pinned` does with its permit and its files. Pure. The
// caller must have locked the run's token in the state directory.
//
// Each of resume(), keep() and finish() returns a keeper. The caller runs it, and passes its facts
// to on_fact() and its result to on_ended(). Threads: one at a time.
class PinnedHost {
 public:
  using Keeper = std::shared_ptr<PinKeeper>;

  // `what`: "the permit of upgrades". `process` describes this process.
  PinnedHost(Host host, PinnedRun run, HolderInfo process, std::string what);

  // The first call, because another host may have taken the permit over while this one was down.
  // If the run has ended already, its keeper only records the result. Errors: io.
  Result<Keeper> resume();
  // For the time in which the command runs and settles.
  Keeper keep();
  // Saves the result, which must not be a pause, so that a later process can record it, too.
  Keeper finish(const RunResult& result);

  void on_fact(const PinKeeper::Fact& fact);
  // Returns whether the command may run. Errors: those of the keeper; io. After not_held, this host
  // has forgotten the permit, and the caller sends receipt_removal() once.
  Result<bool> on_ended(const Result<void>& ended);
  Txn receipt_removal() const;

  const semaphore::Holder& holder() const { return run_.holder; }
  std::filesystem::path checkpoint_path() const { return files_.checkpoint_path(); }

 private:
  Keeper make_keeper(PinKeeper::Goal goal);
  Result<void> save(const PinKeeper::Save& changes);
  Result<void> read_checkpoint();
  void on_disk_result(const Result<void>& done);

  Host host_;
  PinnedRun run_;
  HolderInfo process_;
  std::string what_;
  PermitFiles files_;
  Keeper keeper_{};
  std::optional<std::string> checkpoint_{};
  bool has_begun_ = false;  // this process has confirmed the permit for its command
  bool in_outage_ = false;
  std::optional<Error> disk_error_{};  // the first one
};

}  // namespace conclave::runner
