#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "conclave/base/result.h"
#include "conclave/runner/permit/host.h"
#include "conclave/runner/permit/pin_keeper.h"

namespace conclave::runner {

// Decides what a process of `semaphore --pinned` does with its permit and its local files. It does
// I/O only through Host. The caller must have locked the permit's token in the state directory.
//
// Each of resume(), keep() and finish() returns a keeper. The caller runs the keeper, and passes
// its events to on_fact() and its result to on_ended(). Only one thread may call at a time.
class PinnedHost {
 public:
  using Keeper = std::shared_ptr<PinKeeper>;

  // `what` names the permit in messages, such as "the permit of upgrades". `process` identifies
  // this process as the permit's holder.
  PinnedHost(Host host, PinnedRun run, HolderInfo process, std::string what);

  // Returns a keeper that confirms the permit, or that records the result if the run has ended.
  // Call this first, because another host may have taken the permit over meanwhile. Errors: io.
  Result<Keeper> resume();
  // Returns a keeper that holds the permit during the command, and during --until or --settle.
  Keeper keep();
  // Returns a keeper that records `result`, which must not be a pause. The result is saved on disk
  // first, so that a later process can record it if this process dies.
  Keeper finish(const RunResult& result);

  void on_fact(const PinKeeper::Fact& event);
  // Returns whether the command may run. Fails with the keeper's error, or with `io`. If the error
  // is not_held, the local files are deleted, and the caller must send receipt_removal() once.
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
  bool has_begun_ = false;  // true once this process has confirmed the permit for its command
  bool in_outage_ = false;
  std::optional<Error> disk_error_{};  // the first disk error, if any
};

}  // namespace conclave::runner
