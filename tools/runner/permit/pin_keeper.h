#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conclave/machine/store_timer.h"
#include "conclave/runner/permit/pinned_run.h"
#include "conclave/semaphore/entries.h"
#include "conclave/semaphore/permit_keeper.h"

namespace conclave::runner {

// Keeps a pinned permit of a semaphore, copies its checkpoint to the store, and records its result.
class PinKeeper final : public semaphore::PermitKeeper {
 public:
  // `process` identifies this process as the permit's holder. `checkpoint` is the content of the
  // local checkpoint file. For Goal::record, `run` must have a result that is not a pause. Set
  // `maybe_recorded` if an earlier process may already have written that result to the store.
  PinKeeper(PinnedRun run, HolderInfo process, std::optional<std::string> checkpoint, Goal goal,
            bool maybe_recorded);

  void set_checkpoint(Instant now, std::string bytes);

 private:
  struct Snapshot {
    std::int64_t revision = 0;
    std::optional<KeyValue> limit{};
    std::optional<KeyValue> checkpoint{};
    std::optional<semaphore::Run> run{};
    std::optional<semaphore::Holder> holder{};  // the permit stored under this run's id, if any
    std::int64_t run_revision = 0;
    bool receipt = false;
    std::int64_t latest_pin_ms = 0;
    std::vector<KeyValue> timers{};  // the deadline timer of this run's id, if it exists
  };

  Txn read_request() const override;
  Result<Evidence> take_snapshot(machine::Clocks clocks, const TxnResult& response) override;
  void on_held(machine::Clocks clocks) override;
  bool conclude(machine::Clocks clocks) override;
  void reinstate(machine::Clocks clocks) override;
  void on_updated(std::int64_t revision) override;
  std::string why_revoked() const override;

  void take_entry(const KeyValue& kv);
  const semaphore::Holder* rival() const;
  bool is_superseded() const;
  bool may_be_recorded() const { return maybe_recorded_ || is_result_in_doubt(); }
  void save_changes();
  void update_store(machine::Clocks clocks);
  void record(Instant now, const RunResult& result);
  void copy_checkpoint(Instant now);
  Txn while_held() const;
  Put latest_pin() const;

  PinnedRun run_;
  HolderInfo process_;
  semaphore::Keys keys_;
  std::optional<std::string> checkpoint_;
  bool maybe_recorded_;
  Snapshot snapshot_{};
  // The checkpoint key's revision when this keeper last wrote it, and when it last read it.
  std::optional<std::int64_t> copied_revision_{};
  std::int64_t checkpoint_revision_ = 0;
  Instant copy_at_{};
  bool is_copying_ = false;  // true if the pending update writes checkpoint_
};

}  // namespace conclave::runner
