#include "conclave/replica/leases/lease_walks.h"

#include <limits>

namespace conclave::replica {
namespace {

constexpr std::uint64_t kResponseBytesMax = 2'000'000'000;  // about what Protocol Buffers encode
constexpr std::uint64_t kBytesOfLease = 80;                 // in the response, and in `told_`

}  // namespace

LeaseKeysWalk::LeaseKeysWalk(const lease::Lessor& lessor,
                             const etcdserverpb::LeaseTimeToLiveRequest& request,
                             etcdserverpb::LeaseTimeToLiveResponse& response, std::int64_t now_ms,
                             LeaseGuard guard)
    : lessor_(&lessor), request_(&request), response_(&response), guard_(std::move(guard)) {
  const auto found = lessor.time_to_live(request.id(), /*with_keys=*/false, now_ms);
  response.set_id(request.id());
  response.set_ttl(found ? found->remaining_s : -1);
  if (found) response.set_grantedttl(found->granted_ttl_s);
}

api::Reply<bool> LeaseKeysWalk::step(mvcc::WalkBudget& budget) {
  const lease::Lessor::Keys* keys = lessor_->keys(request_->id());
  if (keys == nullptr) {
    response_->set_ttl(-1);
    response_->clear_grantedttl();
    response_->clear_keys();
    return true;
  }
  if (!request_->keys()) return true;
  if (const auto may = guard_ ? guard_(request_->id()) : true; !may || !*may) return may;
  for (auto key = keys->lower_bound(next_key_); key != keys->end(); ++key) {
    if (budget.spent()) {
      next_key_ = *key;
      return false;
    }
    response_->add_keys(*key);
    const std::uint64_t bytes = mvcc::response_bytes(key->size(), 0);
    byte_count_ += bytes;
    budget.take(1, bytes);
    if (byte_count_ > kResponseBytesMax) return api::Refusal::response_too_large;
  }
  return true;
}

api::Reply<bool> LeasesWalk::step(mvcc::WalkBudget& budget) {
  if (const auto may = guard_ ? guard_(0) : true; !may || !*may) return may;
  const bool is_first_step = !next_;
  if (!is_first_step && told_.empty()) {
    told_.reserve(lessor_->size());
    for (const auto& lease : response_->leases()) told_.insert(lease.id());
  }
  const lease::Lessor::Expiry from = next_.value_or(lease::Lessor::Expiry{
      std::numeric_limits<std::int64_t>::min(), std::numeric_limits<std::int64_t>::min()});
  api::Reply<bool> is_done = true;
  lessor_->visit_by_expiry(from, [&](const lease::Lessor::Expiry& expiry) {
    if (budget.spent()) {
      next_ = expiry;
      is_done = false;
      return false;
    }
    if (const auto may = guard_ ? guard_(expiry.second) : true; !may) {
      is_done = may;
      return false;
    }
    budget.take(1, kBytesOfLease);
    if (is_first_step || told_.insert(expiry.second).second) {
      response_->add_leases()->set_id(expiry.second);
    }
    return true;
  });
  return is_done;
}

std::uint64_t LeasesWalk::byte_count() const {
  return static_cast<std::uint64_t>(response_->leases_size()) * kBytesOfLease;
}

}  // namespace conclave::replica
