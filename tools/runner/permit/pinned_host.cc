#include "conclave/runner/permit/pinned_host.h"

#include <utility>
#include <variant>

namespace conclave::runner {

PinnedHost::PinnedHost(Host host, PinnedRun run, HolderInfo process, std::string what)
    : host_(std::move(host)),
      run_(std::move(run)),
      process_(std::move(process)),
      what_(std::move(what)),
      files_(run_.files(host_.disk)) {}

PinnedHost::Keeper PinnedHost::make_keeper(PinKeeper::Goal goal) {
  keeper_ = std::make_shared<PinKeeper>(run_, process_, checkpoint_, goal, !has_begun_);
  return keeper_;
}

Result<PinnedHost::Keeper> PinnedHost::resume() {
  if (const Result<void> read = read_checkpoint(); !read) return read.error();
  return make_keeper(run_.result ? PinKeeper::Goal::record : PinKeeper::Goal::confirm);
}

PinnedHost::Keeper PinnedHost::keep() {
  return make_keeper(PinKeeper::Goal::keep);
}

// Disk errors are only warnings here, so that the result is recorded even if the disk is full.
PinnedHost::Keeper PinnedHost::finish(const RunResult& result) {
  run_.result = result;
  for (const Result<void>& done : {read_checkpoint(), files_.save(run_.encode())}) {
    if (!done) host_.warn(done.error().message);
  }
  if (in_outage_) host_.warn("waiting for the cluster, to record the result");
  return make_keeper(PinKeeper::Goal::record);
}

Result<void> PinnedHost::read_checkpoint() {
  Result<std::optional<std::string>> bytes = files_.checkpoint();
  if (!bytes) return bytes.error();
  if (*bytes == checkpoint_) return {};
  checkpoint_ = *std::move(bytes);
  if (!keeper_ || !checkpoint_) return {};
  host_.executor.post([keeper = keeper_, now = host_.executor.now(), copy = *checkpoint_] {
    keeper->set_checkpoint(now, copy);
  });
  return {};
}

Result<void> PinnedHost::save(const PinKeeper::Save& changes) {
  run_ = PinnedRun::decode(changes.record).value();
  run_.holder.create_revision = changes.create_revision;
  Result<void> saved = files_.save(changes.record);
  if (!saved || !changes.checkpoint) return saved;
  checkpoint_ = changes.checkpoint;
  return files_.save_checkpoint(*changes.checkpoint);
}

// A disk error keeps the command from starting. After the start, it is only a warning.
void PinnedHost::on_disk_result(const Result<void>& done) {
  if (done || disk_error_) return;
  disk_error_ = done.error();
  if (has_begun_) host_.warn(done.error().message);
}

void PinnedHost::on_fact(const PinKeeper::Fact& event) {
  if (const auto* changes = std::get_if<PinKeeper::Save>(&event)) {
    on_disk_result(save(*changes));
  } else if (std::holds_alternative<PinKeeper::Polling>(event)) {
    on_disk_result(read_checkpoint());
  } else if (std::holds_alternative<PinKeeper::Reinstated>(event)) {
    host_.warn("the store had lost " + what_ + ", and has it again");
  } else if (const auto* outage = std::get_if<machine::Outage>(&event)) {
    if (std::exchange(in_outage_, true)) return;
    host_.tell(what_ + " is pinned, and stays held while the cluster is unavailable (" +
               outage->error.message + ")");
  } else if (std::exchange(in_outage_, false) && !run_.result) {
    host_.tell("the cluster is reachable again");
  }
}

Result<bool> PinnedHost::on_ended(const Result<void>& ended) {
  if (!ended) {
    if (ended.error().code != Errc::not_held) return ended.error();
    // Delete the files before the receipt. Otherwise a leftover file would restore the permit.
    const Result<void> removed = files_.remove();
    return removed ? ended.error() : removed.error();
  }
  if (!run_.result) {
    if (disk_error_) return *disk_error_;
    has_begun_ = true;
    return true;
  }
  if (!has_begun_) host_.warn("the store has the result of the last run under " + what_);
  const bool is_freed = run_.result->frees;
  run_.result.reset();
  const Result<void> tidied = is_freed ? files_.remove() : files_.save(run_.encode());
  if (!tidied && !has_begun_) return tidied.error();
  if (!tidied) host_.warn(tidied.error().message);
  return false;
}

Txn PinnedHost::receipt_removal() const {
  Txn txn;
  txn.success.emplace_back(
      Delete{.key = semaphore::Keys(run_.name).receipt(run_.holder.id, run_.holder.pin)});
  return txn;
}

}  // namespace conclave::runner
