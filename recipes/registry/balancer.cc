#include "conclave/registry/balancer.h"

#include <algorithm>
#include <array>
#include <functional>
#include <iterator>
#include <map>
#include <mutex>
#include <optional>
#include <ranges>
#include <shared_mutex>
#include <tuple>

#include "conclave/base/digest.h"
#include "conclave/base/os/random_seed.h"
#include "conclave/base/timeout.h"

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

// Whether a zone of `size` instances, of which `available` can take a request, serves it alone.
bool zone_suffices(std::size_t available, std::size_t size) {
  return available > 0 && 2 * available >= size;
}

// Returns the part of the sorted `indexes` that is less than `end`.
std::span<const std::size_t> indexes_below(std::span<const std::size_t> indexes, std::size_t end) {
  return {indexes.begin(), std::ranges::lower_bound(indexes, end)};
}

// The count of an instance's requests that all least_loaded balancers of this process share. The
// address tells apart the instances of two clusters or namespaces that use the same names.
std::shared_ptr<std::atomic<std::int64_t>> shared_load_of(const Instance& instance) {
  using Load = std::atomic<std::int64_t>;
  struct Table {
    std::mutex mutex;
    std::map<std::tuple<std::string, std::string, std::string>, std::weak_ptr<Load>> loads;
    std::size_t size_after_sweep = 0;
  };
  static Table& table = *new Table;  // never destroyed, because threads may pick during the exit
  const std::lock_guard lock(table.mutex);
  if (table.loads.size() > 2 * table.size_after_sweep) {
    std::erase_if(table.loads, [](const auto& entry) { return entry.second.expired(); });
    table.size_after_sweep = table.loads.size();
  }
  std::weak_ptr<Load>& known = table.loads[{instance.service, instance.id, instance.address}];
  std::shared_ptr<Load> load = known.lock();
  if (!load) known = load = std::make_shared<Load>(0);
  return load;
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

namespace registry {

// The failures that were reported to a balancer. A pick reads only the atomics, until they change.
struct ReportedFailures {
  void expire(Instant now) {
    if (now < next_expiry.load()) return;
    const std::lock_guard lock(mutex);
    const auto has_expired = [now](const auto& failure) { return failure.second <= now; };
    if (std::erase_if(until, has_expired) > 0) ++version;
    next_expiry = until.empty() ? Instant::max() : std::ranges::min(std::views::values(until));
  }

  std::shared_mutex mutex;
  // Until when each reported instance is avoided, by its service, id and address.
  std::map<std::tuple<std::string, std::string, std::string>, Instant> until;
  std::atomic<std::uint64_t> version = 0;             // grows when `until` changes
  std::atomic<Instant> next_expiry = Instant::max();  // no entry expires before this time
};

// The part of a balancer that serves one thread at a time. It has its cache lines to itself.
class alignas(64) BalancerLane {
 public:
  BalancerLane(const BalancerOptions& options, std::size_t number, ReportedFailures& failures)
      : options_(options), random_(seed_of(options) + number), failures_(failures) {}

  Pick pick(const std::shared_ptr<const ServiceView>& service, std::string_view key,
            std::span<const InstancePointer> tried);

  std::mutex mutex;

 private:
  struct Candidate {
    InstancePointer known;
    std::shared_ptr<Pick::Load> load;
    std::int64_t weights_up_to = 0;  // the cumulative weight, including this candidate's
  };
  struct RingPoint {
    std::uint64_t place = 0;
    std::size_t candidate = 0;
  };
  // The first `size` candidates of a pool.
  struct Group {
    std::size_t size = 0;
    std::vector<RingPoint> ring;      // by place; built when it is first needed
    std::optional<std::size_t> turn;  // for round_robin; see turn_of()
  };
  // Indexes of the candidates that a pick must not choose, in ascending order.
  using Skipped = std::span<const std::size_t>;

  // The state for one service.
  struct Pool {
    // The view that the fields below were built from. An idle lane must not keep it alive.
    std::weak_ptr<const ServiceView> view;
    const ServiceView* view_address = nullptr;
    std::vector<Candidate> candidates;  // those of `preferred` come first
    std::map<std::string_view, std::size_t> index_by_id;
    Group preferred;  // the preferred zone, or all candidates if too little of it is available
    Group all;
    std::size_t zone_size = 0;  // the preferred zone's instances, including unavailable ones
    std::vector<std::size_t> reported;   // indexes of candidates, in ascending order
    std::vector<std::size_t> avoided;    // the part of `reported` that a first attempt skips
    std::uint64_t failures_version = 0;  // the version that `avoided` was built from
    std::shared_ptr<Pick::Load> under_way = std::make_shared<Pick::Load>(0);

    std::vector<std::size_t> skipped_by_retry(std::span<const InstancePointer> tried) const;
    Group& group_for(Skipped skipped);
    std::int64_t total_weight(const Group& group, Skipped skipped) const;
    void update_ring(Group& group, std::span<const Candidate> before) const;
    std::size_t less_loaded(std::size_t one, std::size_t other) const;
  };

  Pool& pool_of(const std::string& service);
  void prepare(Pool& pool, const std::shared_ptr<const ServiceView>& service);
  std::size_t& turn_of(Group& group);
  void find_avoided(Pool& pool) const;
  std::size_t draw_by_weight(const Pool& pool, const Group& group, Skipped skipped);
  std::size_t draw_rival(const Pool& pool, const Group& group, Skipped skipped, std::size_t first);
  std::size_t choose(Pool& pool, std::string_view key, Skipped skipped);
  std::size_t choose_on_ring(const Pool& pool, const Group& group, std::string_view key,
                             Skipped skipped) const;

  const BalancerOptions& options_;
  Random random_;
  ReportedFailures& failures_;
  std::map<std::string, Pool> pools_;  // by the service's name
};

BalancerLane::Pool& BalancerLane::pool_of(const std::string& service) {
  if (const auto found = pools_.find(service); found != pools_.end()) return found->second;
  // Services come and go. The pool of a view that is gone would have to be rebuilt anyway.
  if (pools_.size() >= kPoolsAlwaysKept) {
    std::erase_if(pools_, [](const auto& entry) {
      return entry.second.view.expired() && *entry.second.under_way == 0;
    });
  }
  return pools_[service];
}

void BalancerLane::prepare(Pool& pool, const std::shared_ptr<const ServiceView>& service) {
  const auto is_in_zone = [this](const InstancePointer& known) {
    return known->instance.zone == options_.zone;
  };
  pool.zone_size =
      static_cast<std::size_t>(std::ranges::count_if(service->instances(), is_in_zone));
  const bool prefers_zone =
      !options_.zone.empty() &&
      zone_suffices(service->available_in(options_.zone).size(), pool.zone_size);
  const auto is_preferred = [&](const InstancePointer& known) {
    return !prefers_zone || is_in_zone(known);
  };
  std::vector<Candidate> candidates;
  std::map<std::string_view, std::size_t> index_by_id;
  std::int64_t weights = 0;
  const auto load_of = [&](const Instance& instance) {
    const auto found = pool.index_by_id.find(instance.id);
    const Candidate* old =
        found == pool.index_by_id.end() ? nullptr : &pool.candidates[found->second];
    if (options_.policy != BalancePolicy::least_loaded) {
      return old != nullptr ? old->load : std::make_shared<Pick::Load>(0);
    }
    const bool is_same = old != nullptr && old->known->instance.address == instance.address;
    return is_same ? old->load : shared_load_of(instance);
  };
  const auto add = [&](const InstancePointer& known) {
    weights += known->instance.weight;
    index_by_id.emplace(known->instance.id, candidates.size());
    candidates.push_back({known, load_of(known->instance), weights});
  };
  for (const InstancePointer& known : service->available()) {
    if (is_preferred(known)) add(known);
  }
  const std::size_t preferred_size = candidates.size();
  for (const InstancePointer& known : service->available()) {
    if (!is_preferred(known)) add(known);
  }
  // A turn among other candidates means nothing: two selections that alternate would skip every
  // second one.
  const auto renew = [&](Group& group, std::size_t size) {
    const bool same = std::ranges::equal(std::span(candidates).first(size),
                                         std::span(pool.candidates).first(group.size), {},
                                         &Candidate::load, &Candidate::load);
    if (!same) group.turn.reset();
    group.size = size;
  };
  renew(pool.preferred, preferred_size);
  renew(pool.all, candidates.size());
  // Programs rely on the picks that a seed gives, so the number of random draws here is fixed: one
  // for a new preferred group, under every policy, and none for the other group.
  if (preferred_size > 0) turn_of(pool.preferred);
  pool.index_by_id = std::move(index_by_id);
  pool.candidates.swap(candidates);
  for (Group* group : {&pool.preferred, &pool.all}) {
    if (!group->ring.empty()) pool.update_ring(*group, candidates);
  }
  pool.view = service;
  pool.view_address = service.get();
  if (!pool.candidates.empty()) find_avoided(pool);
}

// A group starts at a random instance, so that gateways that start together spread their requests.
std::size_t& BalancerLane::turn_of(Group& group) {
  if (!group.turn) group.turn = random_.below(group.size);
  return *group.turn;
}

void BalancerLane::find_avoided(Pool& pool) const {
  pool.reported.clear();
  pool.avoided.clear();
  const std::shared_lock lock(failures_.mutex);
  pool.failures_version = failures_.version;
  const std::string& name = pool.candidates.front().known->instance.service;
  std::vector<std::pair<Instant, std::size_t>> latest_first;
  for (auto at = failures_.until.lower_bound({name, "", ""}); at != failures_.until.end(); ++at) {
    const auto& [service, id, address] = at->first;
    if (service != name) break;
    const auto found = pool.index_by_id.find(id);
    if (found == pool.index_by_id.end()) continue;
    if (pool.candidates[found->second].known->instance.address != address) continue;
    latest_first.emplace_back(at->second, found->second);
  }
  // If every instance has failed, requests still have to go somewhere.
  if (latest_first.size() == pool.candidates.size()) return;
  // An instance that is really dead fails again, and so replaces one whose report is older.
  std::ranges::sort(latest_first, std::greater());
  const bool by_count = options_.policy == BalancePolicy::round_robin;
  const std::int64_t total =
      by_count ? std::ssize(pool.candidates) : pool.candidates.back().weights_up_to;
  std::int64_t avoided = 0;
  for (const auto& [until, index] : latest_first) {
    pool.reported.push_back(index);
    if (2 * avoided >= total) continue;
    pool.avoided.push_back(index);
    avoided += by_count ? 1 : pool.candidates[index].known->instance.weight;
  }
  std::ranges::sort(pool.reported);
  std::ranges::sort(pool.avoided);
}

// The result always leaves at least one candidate.
std::vector<std::size_t> BalancerLane::Pool::skipped_by_retry(
    std::span<const InstancePointer> tried) const {
  std::vector<std::size_t> indexes;
  for (const InstancePointer& one : tried) {
    const auto found = index_by_id.find(one->instance.id);
    if (found != index_by_id.end()) indexes.push_back(found->second);
  }
  std::ranges::sort(indexes);
  indexes.erase(std::unique(indexes.begin(), indexes.end()), indexes.end());
  if (indexes.size() == candidates.size()) return avoided;
  std::vector<std::size_t> both;
  std::ranges::set_union(indexes, reported, std::back_inserter(both));
  if (both.size() == candidates.size()) return indexes;
  return both;
}

// Returns the preferred zone if at least half of its instances are left, and otherwise all zones.
BalancerLane::Group& BalancerLane::Pool::group_for(Skipped skipped) {
  const std::size_t left = preferred.size - indexes_below(skipped, preferred.size).size();
  const bool is_only_zone = preferred.size == all.size;
  return is_only_zone || zone_suffices(left, zone_size) ? preferred : all;
}

std::int64_t BalancerLane::Pool::total_weight(const Group& group, Skipped skipped) const {
  std::int64_t total = candidates[group.size - 1].weights_up_to;
  for (const std::size_t index : skipped) total -= candidates[index].known->instance.weight;
  return total;
}

// The ring refers to the candidates `before`. Only new or reweighted instances get new points.
void BalancerLane::Pool::update_ring(Group& group, std::span<const Candidate> before) const {
  const std::size_t gone = group.size;
  std::vector<std::size_t> new_index;
  for (const Candidate& old : before) {
    const auto found = index_by_id.find(old.known->instance.id);
    const bool stays =
        found != index_by_id.end() &&
        candidates[found->second].known->instance.weight == old.known->instance.weight;
    new_index.push_back(stays ? std::min(found->second, gone) : gone);
  }
  std::vector<char> has_points(gone + 1);
  for (RingPoint& point : group.ring) {
    point.candidate = new_index[point.candidate];
    has_points[point.candidate] = 1;
  }
  std::erase_if(group.ring, [gone](const RingPoint& point) { return point.candidate == gone; });
  const auto kept = std::ssize(group.ring);
  for (std::size_t i = 0; i < group.size; ++i) {
    if (has_points[i] != 0) continue;
    const Instance& instance = candidates[i].known->instance;
    const std::int64_t points = std::max<std::int64_t>(1, kRingPoints * instance.weight / 100);
    for (std::int64_t point = 0; point < points; ++point) {
      group.ring.push_back({place_of(instance.id + "#" + std::to_string(point)), i});
    }
  }
  std::ranges::sort(group.ring.begin() + kept, group.ring.end(), {}, &RingPoint::place);
  std::ranges::inplace_merge(group.ring, group.ring.begin() + kept, {}, &RingPoint::place);
}

std::size_t BalancerLane::draw_by_weight(const Pool& pool, const Group& group, Skipped skipped) {
  auto drawn = static_cast<std::int64_t>(
      random_.below(static_cast<std::uint64_t>(pool.total_weight(group, skipped))));
  // The cumulative weights include the skipped candidates, so the number steps over their ranges.
  for (const std::size_t index : skipped) {
    const Candidate& one = pool.candidates[index];
    if (drawn < one.weights_up_to - one.known->instance.weight) break;
    drawn += one.known->instance.weight;
  }
  const auto found =
      std::ranges::upper_bound(pool.candidates, drawn, {}, &Candidate::weights_up_to);
  return static_cast<std::size_t>(found - pool.candidates.begin());
}

// Draws another instance than `first`. Returns `first` if there is no rival worth a comparison.
std::size_t BalancerLane::draw_rival(const Pool& pool, const Group& group, Skipped skipped,
                                 std::size_t first) {
  if (skipped.size() + 1 == group.size) return first;
  std::vector<std::size_t> with_first(skipped.begin(), skipped.end());
  if (!skipped.empty()) with_first.insert(std::ranges::upper_bound(with_first, first), first);
  const std::size_t rival =
      draw_by_weight(pool, group, skipped.empty() ? Skipped(&first, 1) : Skipped(with_first));
  const Candidate& one = pool.candidates[first];
  const Candidate& other = pool.candidates[rival];
  const std::int64_t weight = one.known->instance.weight;
  if (5 * weight <= 4 * pool.total_weight(group, skipped)) return rival;
  // The rival is a canary, and mostly idle. It would win nearly every pick, whatever its weight,
  // unless the request that is being placed counted too.
  const bool has_room = (*other.load + 1) * weight <= *one.load * other.known->instance.weight;
  return has_room ? rival : first;
}

std::size_t BalancerLane::Pool::less_loaded(std::size_t one, std::size_t other) const {
  const auto load_for = [&](std::size_t candidate, std::size_t weight_of) {
    return candidates[candidate].load->load(std::memory_order_relaxed) *
           candidates[weight_of].known->instance.weight;
  };
  return load_for(one, other) <= load_for(other, one) ? one : other;
}

std::size_t BalancerLane::choose(Pool& pool, std::string_view key, Skipped skipped) {
  Group& group = pool.group_for(skipped);
  skipped = indexes_below(skipped, group.size);
  switch (options_.policy) {
    case BalancePolicy::round_robin: {
      std::size_t& turn = turn_of(group);
      while (std::ranges::binary_search(skipped, turn % group.size)) ++turn;
      return turn++ % group.size;
    }
    case BalancePolicy::least_loaded: {
      const std::size_t first = draw_by_weight(pool, group, skipped);
      return pool.less_loaded(first, draw_rival(pool, group, skipped, first));
    }
    case BalancePolicy::consistent_hash:
      if (group.ring.empty()) pool.update_ring(group, {});
      return choose_on_ring(pool, group, key, skipped);
    case BalancePolicy::weighted:
      break;
  }
  return draw_by_weight(pool, group, skipped);
}

std::size_t BalancerLane::choose_on_ring(const Pool& pool, const Group& group, std::string_view key,
                                     Skipped skipped) const {
  // The count includes the request that is being placed.
  const std::int64_t under_way = pool.under_way->load(std::memory_order_relaxed) + 1;
  const std::int64_t total_weight = pool.total_weight(group, skipped);
  const auto has_room = [&](const Candidate& one) {
    const std::int64_t load = one.load->load(std::memory_order_relaxed);
    return load * total_weight * 100 <
           under_way * one.known->instance.weight * (100 + options_.overload_percent);
  };
  const auto begin = std::ranges::lower_bound(group.ring, place_of(key), {}, &RingPoint::place);
  const auto offset = static_cast<std::size_t>(begin - group.ring.begin());
  std::size_t second_choice = 0;
  for (std::size_t i = 0; i < group.ring.size(); ++i) {
    const std::size_t candidate = group.ring[(offset + i) % group.ring.size()].candidate;
    if (std::ranges::binary_search(skipped, candidate)) continue;
    if (has_room(pool.candidates[candidate])) return candidate;
    second_choice = candidate;
  }
  return second_choice;
}

Pick BalancerLane::pick(const std::shared_ptr<const ServiceView>& service, std::string_view key,
                        std::span<const InstancePointer> tried) {
  Pool& pool = pool_of(service->instances().front()->instance.service);
  if (service.get() != pool.view_address || pool.view.expired()) prepare(pool, service);
  if (pool.candidates.empty()) return {};
  if (pool.failures_version != failures_.version) find_avoided(pool);
  const std::size_t chosen = tried.empty() ? choose(pool, key, pool.avoided)
                                           : choose(pool, key, pool.skipped_by_retry(tried));
  return {pool.candidates[chosen].known, pool.candidates[chosen].load, pool.under_way};
}

}  // namespace registry

struct Balancer::State {
  static constexpr std::size_t kLanes = 64;

  registry::BalancerLane& lane(std::size_t number) {
    std::call_once(made.at(number), [this, number] {
      lanes.at(number) = std::make_unique<registry::BalancerLane>(options, number, failures);
    });
    return *lanes.at(number);
  }

  BalancerOptions options;
  registry::ReportedFailures failures{};
  std::array<std::once_flag, kLanes> made{};
  std::array<std::unique_ptr<registry::BalancerLane>, kLanes> lanes{};
};

Balancer::Balancer(BalancerOptions options) : state_(std::make_unique<State>(std::move(options))) {}
Balancer::Balancer(const Balancer& other) : Balancer(other.state_->options) {
  const std::shared_lock lock(other.state_->failures.mutex);
  state_->failures.until = other.state_->failures.until;
  state_->failures.next_expiry = other.state_->failures.next_expiry.load();
}
Balancer::Balancer(Balancer&&) noexcept = default;
Balancer& Balancer::operator=(Balancer other) noexcept {
  state_ = std::move(other.state_);
  return *this;
}
Balancer::~Balancer() = default;

void Balancer::report_failure(const Instance& instance, Instant now) {
  registry::ReportedFailures& failures = state_->failures;
  failures.expire(now);
  const Instant until = Timeout(state_->options.avoid_for).deadline_from(now);
  const std::lock_guard lock(failures.mutex);
  failures.until.insert_or_assign({instance.service, instance.id, instance.address}, until);
  ++failures.version;
  failures.next_expiry = std::min(failures.next_expiry.load(), until);
}

Pick Balancer::pick(const std::shared_ptr<const ServiceView>& service, std::string_view key,
                    std::span<const InstancePointer> tried) {
  // The time matters only for reported failures, so most picks need not read the clock.
  const bool may_expire = state_->failures.next_expiry.load() != Instant::max();
  return pick_at(may_expire ? BootClock::now() : Instant(), service, key, tried);
}

Pick Balancer::pick_at(Instant now, const std::shared_ptr<const ServiceView>& service,
                       std::string_view key, std::span<const InstancePointer> tried) {
  if (service->instances().empty()) return {};
  state_->failures.expire(now);
  // A thread stays in its lane until it finds another thread there. So threads that never pick at
  // the same time all use the first lane, and a seed gives them the same picks as one thread.
  thread_local std::size_t number = 0;
  for (std::size_t attempt = 1;; ++attempt, number = (number + 1) % State::kLanes) {
    registry::BalancerLane& lane = state_->lane(number);
    std::unique_lock lock(lane.mutex, std::try_to_lock);
    if (!lock && attempt == State::kLanes) lock.lock();
    if (lock) return lane.pick(service, key, tried);
  }
}

}  // namespace conclave
