#include "conclave/replica/storage/auto_compactor.h"

#include <algorithm>
#include <chrono>

namespace conclave::replica {
namespace {

constexpr int kTurnsPerAge = 10;
constexpr std::int64_t kCountIntervalMs = 10'000;
// A full store still keeps this much history, so that watchers and paged reads can keep up.
constexpr std::int64_t kKeptWhenFullMs = 60'000;

std::int64_t to_ms(Duration duration) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
}

}  // namespace

std::int64_t AutoCompactor::kept_ms(const StoreState& store) const {
  const std::int64_t wanted_ms = to_ms(retention_.age);
  if (!retention_.yields_to_quota) return wanted_ms;
  const std::uint64_t percent_used =
      store.used_bytes / std::max<std::uint64_t>(1, store.quota_bytes / 100);
  const auto percent_free =
      static_cast<std::int64_t>(100 - std::min<std::uint64_t>(100, percent_used));
  if (percent_free >= 50) return wanted_ms;
  return std::max(std::min(wanted_ms, kKeptWhenFullMs), wanted_ms / 50 * percent_free);
}

std::optional<std::int64_t> AutoCompactor::due(std::int64_t now_ms, const RevisionTimes& times,
                                               const StoreState& store) {
  std::int64_t target = 0;
  std::int64_t interval_ms = kCountIntervalMs;
  if (retention_.revisions > 0) target = store.current_revision - retention_.revisions;
  if (retention_.age > Duration::zero()) {
    const std::int64_t kept = kept_ms(store);
    interval_ms = kept / kTurnsPerAge;
    target = std::max(target, times.at(now_ms - kept));
  }
  if (last_ms_ && now_ms - *last_ms_ < interval_ms) return std::nullopt;
  if (target <= store.compact_revision || target <= 1) return std::nullopt;
  last_ms_ = now_ms;
  return target;
}

}  // namespace conclave::replica
