#include "conclave/replica/storage/disk_order.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "conclave/base/check.h"

namespace conclave::replica {

void DiskOrder::add(std::vector<Output::LogWrite> writes) {
  for (const Output::LogWrite& write : writes) {
    if (!write.install) continue;
    CONCLAVE_CHECK(!installation_, "one snapshot at a time");
    installation_ = Installation{write.ready_number, *write.install};
  }
  if (writes_.empty()) {
    writes_ = std::move(writes);
  } else {
    std::ranges::move(writes, std::back_inserter(writes_));
  }
}

std::optional<raft::LogPosition> DiskOrder::take_exchange() {
  if (!installation_ || installation_->stage != Stage::added) return std::nullopt;
  installation_->stage = Stage::exchanging;
  return installation_->position;
}

void DiskOrder::exchanged() {
  CONCLAVE_CHECK(installation_ && installation_->stage == Stage::exchanging,
                 "no exchange of the stores was under way");
  installation_->stage = Stage::exchanged;
}

bool DiskOrder::log_must_wait() const {
  return installation_ && installation_->stage != Stage::exchanged;
}

bool DiskOrder::wants_sync() const {
  return !log_must_wait() && must_sync(writes_);
}

std::vector<Output::LogWrite> DiskOrder::take_log_writes(bool all) {
  if (log_must_wait() || (!all && !must_sync(writes_))) return {};
  return std::exchange(writes_, {});
}

bool DiskOrder::complete_installation(std::uint64_t persisted_ready_number) {
  if (!installation_ || persisted_ready_number < installation_->ready_number) return false;
  installation_.reset();
  return true;
}

bool must_sync(const std::vector<Output::LogWrite>& writes) {
  return std::ranges::any_of(writes, &Output::LogWrite::must_sync);
}

}  // namespace conclave::replica
