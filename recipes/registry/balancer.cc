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

void Balancer::prepare(const std::shared_ptr<const ServiceView>& service) {
  std::map<std::string_view, std::shared_ptr<Pick::Load>> loads;
  for (const Candidate& old : candidates_) loads[old.known->instance.id] = old.load;
  std::vector<Candidate> candidates;
  std::int64_t weights = 0;
  for (const InstancePointer& known : candidates_of(*service, options_.zone)) {
    std::shared_ptr<Pick::Load>& load = loads[known->instance.id];
    if (!load) load = std::make_shared<Pick::Load>(0);
    weights += known->instance.weight;
    candidates.push_back({known, load, weights});
  }
  candidates_ = std::move(candidates);
  service_ = service;
  // Start at a random instance, so that gateways that start together spread their requests.
  if (turn_ == 0 && !candidates_.empty()) turn_ = random_.below(candidates_.size());
  if (options_.policy == BalancePolicy::consistent_hash) prepare_ring();
}

void Balancer::prepare_ring() {
  ring_.clear();
  for (std::size_t i = 0; i < candidates_.size(); ++i) {
    const Instance& instance = candidates_[i].known->instance;
    const std::int64_t points = std::max<std::int64_t>(1, kRingPoints * instance.weight / 100);
    for (std::int64_t point = 0; point < points; ++point) {
      ring_.push_back({place_of(instance.id + "#" + std::to_string(point)), i});
    }
  }
  std::ranges::sort(ring_, {}, &RingPoint::place);
}

std::size_t Balancer::draw_by_weight() {
  const auto drawn =
      static_cast<std::int64_t>(random_.below(static_cast<std::uint64_t>(total_weight())));
  const auto found = std::ranges::upper_bound(candidates_, drawn, {}, &Candidate::weights_up_to);
  return static_cast<std::size_t>(found - candidates_.begin());
}

std::size_t Balancer::less_loaded(std::size_t one, std::size_t other) const {
  const auto load_for = [&](std::size_t candidate, std::size_t weight_of) {
    return candidates_[candidate].load->load(std::memory_order_relaxed) *
           candidates_[weight_of].known->instance.weight;
  };
  return load_for(one, other) <= load_for(other, one) ? one : other;
}

std::size_t Balancer::choose() {
  switch (options_.policy) {
    case BalancePolicy::round_robin:
      return turn_++ % candidates_.size();
    case BalancePolicy::least_loaded:
      return less_loaded(draw_by_weight(), draw_by_weight());
    case BalancePolicy::weighted:
    case BalancePolicy::consistent_hash:
      break;
  }
  return draw_by_weight();
}

std::size_t Balancer::choose_on_ring(std::string_view key,
                                     std::span<const InstancePointer> tried) const {
  // The count includes the request that is being placed.
  const std::int64_t under_way = under_way_->load(std::memory_order_relaxed) + 1;
  const auto has_room = [&](const Candidate& one) {
    const std::int64_t load = one.load->load(std::memory_order_relaxed);
    return load * total_weight() * 100 <
           under_way * one.known->instance.weight * (100 + options_.overload_percent);
  };
  const auto begin = std::ranges::lower_bound(ring_, place_of(key), {}, &RingPoint::place);
  const auto offset = static_cast<std::size_t>(begin - ring_.begin());
  std::size_t second_choice = ring_[offset % ring_.size()].candidate;
  for (std::size_t i = 0; i < ring_.size(); ++i) {
    const std::size_t candidate = ring_[(offset + i) % ring_.size()].candidate;
    if (was_tried(candidates_[candidate].known, tried)) continue;
    if (has_room(candidates_[candidate])) return candidate;
    second_choice = candidate;
  }
  return second_choice;
}

Pick Balancer::pick(const std::shared_ptr<const ServiceView>& service, std::string_view key,
                    std::span<const InstancePointer> tried) {
  if (service != service_) prepare(service);
  if (candidates_.empty()) return {};
  const bool on_ring = options_.policy == BalancePolicy::consistent_hash;
  std::size_t chosen = on_ring ? choose_on_ring(key, tried) : choose();
  // The next one that was not tried, if there is any.
  for (std::size_t i = 0; i < candidates_.size(); ++i) {
    const std::size_t candidate = (chosen + i) % candidates_.size();
    if (was_tried(candidates_[candidate].known, tried)) continue;
    chosen = candidate;
    break;
  }
  return {candidates_[chosen].known, candidates_[chosen].load, under_way_};
}

}  // namespace conclave
