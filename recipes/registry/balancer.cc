#include "conclave/registry/balancer.h"

#include <algorithm>
#include <map>

#include "conclave/base/digest.h"
#include "conclave/base/os/random_seed.h"

namespace conclave {
namespace {

// Points on the ring for an instance of weight 100. With this number the instances' shares differ
// by about a tenth.
constexpr std::int64_t kRingPoints = 100;
constexpr std::size_t kPoolsAlwaysKept = 64;

// The same everywhere, so that all gateways send a key to the same instance: FNV-1a, and then the
// last step of SplitMix64, since FNV alone leaves the places of similar texts close together.
std::uint64_t place_of(std::string_view text) {
  return mix_bits(fnv1a(text));
}

std::uint64_t seed_of(const BalancerOptions& options) {
  return options.seed != 0 ? options.seed : random_seed();
}

bool was_tried(const InstancePointer& known, std::span<const InstancePointer> tried) {
  return std::ranges::any_of(
      tried, [&](const InstancePointer& one) { return one->instance.id == known->instance.id; });
}

// Returns the instances that may serve a request from `zone`.
std::span<const InstancePointer> candidates_of(const ServiceView& service,
                                               const std::string& zone) {
  if (zone.empty()) return service.available();
  const auto near = service.available_in(zone);
  const auto all = std::ranges::count_if(
      service.instances(), [&](const auto& known) { return known->instance.zone == zone; });
  return near.empty() || 2 * std::ssize(near) < all ? service.available() : near;
}

}  // namespace

Pick::Pick(InstancePointer known, std::shared_ptr<Load> load, std::shared_ptr<Load> all)
    : known_(std::move(known)), load_(std::move(load)), all_(std::move(all)) {
  load_->fetch_add(1, std::memory_order_relaxed);
  all_->fetch_add(1, std::memory_order_relaxed);
}

Pick& Pick::operator=(Pick&& other) noexcept {
  if (this != &other) {
    end();
    known_ = std::move(other.known_);
    load_ = std::move(other.load_);
    all_ = std::move(other.all_);
  }
  return *this;
}

void Pick::end() {
  if (!load_) return;
  load_->fetch_sub(1, std::memory_order_relaxed);
  all_->fetch_sub(1, std::memory_order_relaxed);
  load_.reset();
}

Balancer::Balancer(BalancerOptions options)
    : options_(std::move(options)), random_(seed_of(options_)) {}

Balancer::Pool& Balancer::pool_of(const std::string& service) {
  if (const auto found = pools_.find(service); found != pools_.end()) return found->second;
  // Services come and go. A view that only this balancer keeps would have to be rebuilt anyway.
  if (pools_.size() >= kPoolsAlwaysKept) {
    std::erase_if(pools_, [](const auto& entry) {
      return entry.second.view.use_count() == 1 && *entry.second.under_way == 0;
    });
  }
  return pools_[service];
}

void Balancer::prepare(Pool& pool, const std::shared_ptr<const ServiceView>& service) {
  std::map<std::string_view, std::shared_ptr<Pick::Load>> loads;
  for (const Candidate& old : pool.candidates) loads[old.known->instance.id] = old.load;
  std::vector<Candidate> candidates;
  std::int64_t weights = 0;
  for (const InstancePointer& known : candidates_of(*service, options_.zone)) {
    std::shared_ptr<Pick::Load>& load = loads[known->instance.id];
    if (!load) load = std::make_shared<Pick::Load>(0);
    weights += known->instance.weight;
    candidates.push_back({known, load, weights});
  }
  // Start at a random instance, so that gateways that start together spread their requests. A turn
  // among other candidates means nothing: two selections that alternate would skip every second
  // one.
  const bool same =
      std::ranges::equal(candidates, pool.candidates, {}, &Candidate::load, &Candidate::load);
  if (!same && !candidates.empty()) pool.turn = random_.below(candidates.size());
  pool.candidates = std::move(candidates);
  pool.view = service;
  if (options_.policy == BalancePolicy::consistent_hash) pool.prepare_ring();
}

void Balancer::Pool::prepare_ring() {
  ring.clear();
  for (std::size_t i = 0; i < candidates.size(); ++i) {
    const Instance& instance = candidates[i].known->instance;
    const std::int64_t points = std::max<std::int64_t>(1, kRingPoints * instance.weight / 100);
    for (std::int64_t point = 0; point < points; ++point) {
      ring.push_back({place_of(instance.id + "#" + std::to_string(point)), i});
    }
  }
  std::ranges::sort(ring, {}, &RingPoint::place);
}

std::size_t Balancer::draw_by_weight(const Pool& pool) {
  const auto drawn =
      static_cast<std::int64_t>(random_.below(static_cast<std::uint64_t>(pool.total_weight())));
  const auto found =
      std::ranges::upper_bound(pool.candidates, drawn, {}, &Candidate::weights_up_to);
  return static_cast<std::size_t>(found - pool.candidates.begin());
}

std::size_t Balancer::Pool::less_loaded(std::size_t one, std::size_t other) const {
  const auto load_for = [&](std::size_t candidate, std::size_t weight_of) {
    return candidates[candidate].load->load(std::memory_order_relaxed) *
           candidates[weight_of].known->instance.weight;
  };
  return load_for(one, other) <= load_for(other, one) ? one : other;
}

std::size_t Balancer::choose(Pool& pool) {
  switch (options_.policy) {
    case BalancePolicy::round_robin:
      return pool.turn++ % pool.candidates.size();
    case BalancePolicy::least_loaded:
      return pool.less_loaded(draw_by_weight(pool), draw_by_weight(pool));
    case BalancePolicy::weighted:
    case BalancePolicy::consistent_hash:
      break;
  }
  return draw_by_weight(pool);
}

std::size_t Balancer::choose_on_ring(const Pool& pool, std::string_view key,
                                     std::span<const InstancePointer> tried) const {
  // The count includes the request that is being placed.
  const std::int64_t under_way = pool.under_way->load(std::memory_order_relaxed) + 1;
  const auto has_room = [&](const Candidate& one) {
    const std::int64_t load = one.load->load(std::memory_order_relaxed);
    return load * pool.total_weight() * 100 <
           under_way * one.known->instance.weight * (100 + options_.overload_percent);
  };
  const auto begin = std::ranges::lower_bound(pool.ring, place_of(key), {}, &RingPoint::place);
  const auto offset = static_cast<std::size_t>(begin - pool.ring.begin());
  std::size_t second_choice = pool.ring[offset % pool.ring.size()].candidate;
  for (std::size_t i = 0; i < pool.ring.size(); ++i) {
    const std::size_t candidate = pool.ring[(offset + i) % pool.ring.size()].candidate;
    if (was_tried(pool.candidates[candidate].known, tried)) continue;
    if (has_room(pool.candidates[candidate])) return candidate;
    second_choice = candidate;
  }
  return second_choice;
}

Pick Balancer::pick(const std::shared_ptr<const ServiceView>& service, std::string_view key,
                    std::span<const InstancePointer> tried) {
  if (service->instances().empty()) return {};
  Pool& pool = pool_of(service->instances().front()->instance.service);
  if (service != pool.view) prepare(pool, service);
  if (pool.candidates.empty()) return {};
  const bool on_ring = options_.policy == BalancePolicy::consistent_hash;
  std::size_t chosen = on_ring ? choose_on_ring(pool, key, tried) : choose(pool);
  // The next one that was not tried, if there is any.
  for (std::size_t i = 0; i < pool.candidates.size(); ++i) {
    const std::size_t candidate = (chosen + i) % pool.candidates.size();
    if (was_tried(pool.candidates[candidate].known, tried)) continue;
    chosen = candidate;
    break;
  }
  return {pool.candidates[chosen].known, pool.candidates[chosen].load, pool.under_way};
}

}  // namespace conclave
