#include "conclave/registry/following/directory_machine.h"

#include <utility>

namespace conclave::registry {
namespace {

// After an outage longer than kOutage, healthy instances may lose their leases. So we keep listing
// any instance that vanishes within kGracePeriod after the store has recovered.
constexpr Duration kOutage = std::chrono::seconds(8);
constexpr Duration kGracePeriod = std::chrono::seconds(10);
constexpr std::int64_t kPageSize = 1000;
// Limits the background reads that verify the cache, as there may be thousands of watchers.
constexpr std::int64_t kSampledBytesPerSecond = 100;
// Multiplied by DirectoryState::view_cost(), this gives the minimum pause between two views.
// Large views are thus rebuilt less often, which limits the CPU time spent on them.
constexpr Duration kPausePerCost = std::chrono::microseconds(1);
// How often a gateway polls the store. A watch on a dead server just goes silent, so without
// polling the gateway could miss that an instance is draining.
constexpr Duration kGatewayProbeInterval = std::chrono::seconds(1);
constexpr Duration kOtherServicesInterval = std::chrono::seconds(2);
// The interval between reads of the whole registry grows by this much for each key. All gateways
// make these reads after an outage, so a large registry must be read less often.
constexpr Duration kPausePerOtherKey = std::chrono::microseconds(100);

machine::FollowOptions range_of(const DirectoryConfig& config,
                                const std::optional<DirectoryCopy>& copy) {
  auto options = machine::FollowOptions::of_prefix(followed_prefix(config.service));
  if (config.is_for_gateway) options.probe_interval = kGatewayProbeInterval;
  options.retries_refusals = true;
  options.sampled_bytes_per_s = kSampledBytesPerSecond;
  options.page_size = kPageSize;
  if (copy && copy->revision > 0) {
    options.after = copy->revision;
    options.cluster_id = copy->cluster_id;
  }
  return options;
}

}  // namespace

DirectoryMachine::DirectoryMachine(DirectoryConfig config, std::optional<DirectoryCopy> copy,
                                   bool recent)
    : FollowingMachine(range_of(config, copy)),
      config_(std::move(config)),
      state_(config_.keep, config_.selector),
      begun_with_copy_(copy.has_value()),
      copy_recent_(recent),
      state_cluster_id_(copy ? copy->cluster_id : 0) {
  if (!copy) return;
  state_.load(Instant::min(), copy->revision, copy->kvs);
  follower_.assume(copy->kvs);
}

void DirectoryMachine::start(Instant now) {
  started_at_ = now;
  if (begun_with_copy_) publish(now);
  FollowingMachine::start(now);
}

void DirectoryMachine::on_cluster(Instant now, std::uint64_t cluster_id) {
  if (cluster_id != 0) cluster_id_ = cluster_id;
  follower_.on_cluster(now, cluster_id);
  take_updates(now);
}

// Returns true if instances that are absent from `loaded` may still be alive. This is the case if
// the store may have been wiped or restored, or if it was unreachable while we were starting.
bool DirectoryMachine::distrusts(Instant now, const machine::Loaded& loaded) const {
  if (live_) return !loaded.is_only_compacted || !state_.may_precede(loaded.revision, loaded.kvs);
  if (!begun_with_copy_) return false;
  const bool was_away = now > started_at_ + kOutage;
  const bool is_replaced = cluster_id_ != state_cluster_id_ || loaded.revision < state_.revision();
  return was_away || (copy_recent_ && is_replaced);
}

void DirectoryMachine::take_updates(Instant now) {
  const Instant before = std::exchange(heard_at_, follower_.answered_at());
  if (before != Instant::min() && heard_at_ > before + kOutage) {
    state_.keep_missing_until(heard_at_ + kGracePeriod);
  }
  FollowingMachine::take_updates(now);
  publish(now);
  if (needs_other_services() && now >= reads_others_at_) read_other_services(now);
}

// A gateway that watches one service may still route to an instance that has vanished. It must then
// read the other services too, because one of their instances may now be using the same address.
bool DirectoryMachine::needs_other_services() const {
  return config_.is_for_gateway && state_.shows_missing(config_.service);
}

void DirectoryMachine::read_other_services(Instant now) {
  reads_others_at_ = Instant::max();
  const auto all = machine::FollowOptions::of_prefix(registry_prefix());
  Txn txn;
  txn.success.emplace_back(Get{.key = all.key, .range_end = all.range_end});
  actions_.emplace_back(machine::SendTxn{0, std::move(txn), now + machine::kRequestTimeout});
}

void DirectoryMachine::on_txn(Instant now, std::uint64_t, const Result<TxnResult>& response) {
  // After a refusal, retry less often: the user may have permission to read only its own service.
  const bool is_refused = !response && !machine::is_transient(response.error().code);
  reads_others_at_ = now + (is_refused ? config_.keep.keep_for : kOtherServicesInterval);
  if (response) {
    const std::vector<KeyValue>& kvs = std::get<GetResult>(response->results.at(0)).kvs;
    reads_others_at_ += kPausePerOtherKey * std::ssize(kvs);
    state_.yield_to(response->revision, kvs);
  }
  take_updates(now);
}

void DirectoryMachine::take(Instant now, const machine::Loaded& loaded) {
  if (!loaded.resumed) {
    if (live_) ++reloads_;
    if (distrusts(now, loaded)) {
      state_.keep_missing_until(now + kGracePeriod);
    } else if (!live_ && !copy_recent_) {
      state_ = DirectoryState(config_.keep, config_.selector);
    }
    state_.load(now, loaded.revision, loaded.kvs);
    state_cluster_id_ = cluster_id_;
  }
  // Publish the first state from the store at once, to replace the state from the cache file.
  if (!live_) published_at_ = Instant::min();
  live_ = true;
}

void DirectoryMachine::take(Instant now, const machine::Advanced& advanced) {
  state_.apply(now, advanced.revision, advanced.events);
}

void DirectoryMachine::publish(Instant now) {
  state_.expire(now);
  publish_at_ = Instant::max();
  if (!state_.changed() && !is_view_held_) return;
  Duration pause = config_.publish_interval;
  if (pause > Duration(0)) {
    pause = std::max(pause, kPausePerCost * static_cast<Duration::rep>(state_.view_cost()));
  }
  if (published_at_ != Instant::min() && now < published_at_ + pause) {
    publish_at_ = published_at_ + pause;
    return;
  }
  // Publish nothing before the first read: an empty view would claim that no instances exist.
  if (!live_ && !begun_with_copy_) return;
  std::shared_ptr<const DirectoryView> view = state_.view();
  const bool knows_others = now < reads_others_at_ && reads_others_at_ != Instant::max();
  is_view_held_ = needs_other_services() && !knows_others && brings_back_missing(*view);
  if (is_view_held_) return;
  published_at_ = now;
  if (config_.is_for_gateway) published_service_ = view->service(config_.service);
  actions_.emplace_back(Published{std::move(view)});
}

// Whether `view` lists an instance that has lost its key and was not in the last published view.
// Routing to that instance is unsafe, because another service may be using its address by now.
bool DirectoryMachine::brings_back_missing(const DirectoryView& view) const {
  const auto service = view.service(config_.service);
  return published_service_ &&
         std::ranges::any_of(service->instances(), [this](const InstancePointer& one) {
           return one->missing && published_service_->find(one->instance.id) == nullptr;
         });
}

Instant DirectoryMachine::timer() const {
  return std::min({follower_.timer(), publish_at_, state_.next_expiry(),
                   needs_other_services() ? reads_others_at_ : Instant::max()});
}

DirectoryCopy DirectoryMachine::copy() const {
  return {.prefix = followed_prefix(config_.service),
          .cluster_id = state_cluster_id_,
          .revision = state_.revision(),
          .kvs = state_.sorted_keys()};
}

}  // namespace conclave::registry
