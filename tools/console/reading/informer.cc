#include "conclave/console/reading/informer.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <list>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/os/stop.h"
#include "conclave/console/reading/store_reading.h"
#include "conclave/machine/blocking_follower.h"
#include "conclave/session/wall_clock.h"

namespace conclave::console {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kPollInterval(2'000);
// A revoked permission is noticed at the next poll, but a new permission only at every fifth.
constexpr int kPollsUntilThorough = 5;
// If a sleep takes longer than this, the host was probably suspended, so all keys are reread.
constexpr milliseconds kSleepMax(6'000);
// How often to refresh without events, because a deadline passes without any key changing.
constexpr milliseconds kClockInterval(100);
constexpr milliseconds kLeastPause(20);
constexpr milliseconds kPauseBetweenLoads(500);
// Poll rarely while a login is needed, because etcd logs each failed attempt.
constexpr milliseconds kPauseWhileLockedOut(15'000);
constexpr std::chrono::minutes kNamesKept(10);
constexpr std::int64_t kNamesInPage = 5'000;
// The key browser scans all key names, so it is notified of new keys only this often.
constexpr milliseconds kNamesInterval(120);
constexpr std::int64_t kSampledMs = 3'600'000;
constexpr std::int64_t kSampleIntervalMs = 10'000;
// The first samples come at each poll, so that a new console soon has charts.
constexpr std::size_t kQuickSamples = 15;

bool add_sample(Model& model, std::int64_t now_ms) {
  std::deque<Sample>& samples = model.samples;
  std::erase_if(samples, [now_ms](const Sample& one) {
    return one.time_ms < now_ms - kSampledMs || one.time_ms > now_ms;
  });
  if (!model.is_loaded || model.error()) return false;
  if (samples.size() >= kQuickSamples && now_ms - samples.back().time_ms < kSampleIntervalMs) {
    return false;
  }
  const StoreState& now = model.cache.state();
  const auto is_unreachable = [](const MemberState& one) {
    return one.role == MemberState::Role::unreachable;
  };
  if (std::ranges::all_of(now.cluster.members, is_unreachable)) return false;
  Sample sample{now_ms, std::max(now.cluster.revision, model.cache.keys().revision)};
  for (const MemberState& member : now.cluster.members) {
    sample.size_bytes = std::max(sample.size_bytes, member.size_bytes);
  }
  sample.holders = std::ssize(now[Section::locks]);
  for (const auto& [name, item] : now[Section::semaphores]) {
    sample.holders += std::ssize(item.as<SemaphoreState>().holders);
  }
  for (const auto& [name, item] : now[Section::rollouts]) {
    sample.holders += item.as<RolloutRecord>().state.running;
  }
  for (const auto& [name, item] : now[Section::services]) {
    sample.instances += std::ssize(item.as<ServiceRecord>().view->available());
  }
  samples.push_back(sample);
  return true;
}

// Watches several key ranges, and collects their updates for a thread to take in batches.
class RangeFollowers {
 public:
  using Update = std::pair<std::size_t, machine::FollowUpdate>;  // with the index of its range

  RangeFollowers(Store& store, const KeyRanges& ranges, machine::FollowOptions options)
      : executor_(store.executor()) {
    for (std::size_t index = 0; index < ranges.size(); ++index) {
      options.key = ranges[index].request_key();
      options.range_end = ranges[index].request_end();
      followers_.emplace_back(store, options, std::bind_front(&RangeFollowers::push, this, index))
          .start();
    }
  }

  // Waits until there is an update, for `timeout` at most.
  std::vector<Update> take(const std::stop_token& stop, Duration timeout) {
    std::vector<Update> updates;
    const Instant began = executor_.now();
    while (auto update = inbox_.pop(executor_, stop, updates.empty() ? began + timeout : began)) {
      updates.push_back(*std::move(update));
    }
    return updates;
  }

 private:
  void push(std::size_t index, machine::FollowUpdate update) {
    if (auto* advanced = std::get_if<machine::Advanced>(&update)) {
      // Drop the values of user data, so that they do not pile up in the inbox.
      for (Event& event : advanced->events) {
        if (!owner_of(event.kv)) std::string().swap(event.kv.value);
      }
    }
    inbox_.push({index, std::move(update)});
  }

  const Executor& executor_;
  machine::Inbox<Update> inbox_;
  std::list<machine::AsyncFollower> followers_;
};

// Keeps Model::names up to date while somebody is browsing the keys.
class NameFollower {
 public:
  NameFollower(Store& store, KeyRanges ranges) : store_(store), ranges_(std::move(ranges)) {}

  // Returns whether the page of keys may have changed.
  bool update(Model& model, bool is_wanted) {
    if (is_wanted != model.names.missing_ranges.has_value()) {
      followers_.reset();
      model.names = {};
      if (is_wanted) start(model.names);
      have_changed_ = true;
    }
    std::vector<RangeFollowers::Update> updates;
    if (followers_) updates = followers_->take({}, {});
    for (const auto& [index, update] : updates) apply(model.names, index, update);
    if (!have_changed_ || BootClock::now() < next_generation_at_) return !updates.empty();
    have_changed_ = false;
    next_generation_at_ = BootClock::now() + kNamesInterval;
    ++model.names_generation;
    return true;
  }

 private:
  void start(KeyNames& names) {
    auto& missing = names.missing_ranges.emplace();
    for (std::size_t index = 0; index < ranges_.size(); ++index) missing.insert(index);
    followers_.emplace(
        store_, ranges_,
        machine::FollowOptions{.page_size = kNamesInPage, .detail = machine::Detail::keys});
  }

  void apply(KeyNames& names, std::size_t index, const machine::FollowUpdate& update) {
    auto& all = names.mod_revisions;
    if (const auto* advanced = std::get_if<machine::Advanced>(&update)) {
      for (const Event& event : advanced->events) {
        const bool is_change =
            event.type == Event::Type::put
                ? all.insert_or_assign(event.kv.key, event.kv.mod_revision).second
                : all.erase(event.kv.key) > 0;
        have_changed_ = have_changed_ || is_change;
      }
      return;
    }
    have_changed_ = true;
    if (const auto* loaded = std::get_if<machine::Loaded>(&update)) {
      const KeyRange& range = ranges_[index];
      all.erase(all.lower_bound(range.begin),
                range.end.empty() ? all.end() : all.lower_bound(range.end));
      for (const KeyValue& kv : loaded->kvs) all.emplace(kv.key, kv.mod_revision);
      if (names.missing_ranges) names.missing_ranges->erase(index);
    } else {
      const std::optional<Error>& problem = std::get<machine::Reachability>(update).problem;
      names.error = problem ? problem->message : "";
    }
  }

  Store& store_;
  const KeyRanges ranges_;
  std::optional<RangeFollowers> followers_;
  bool have_changed_ = false;
  Instant next_generation_at_{};
};

}  // namespace

Informer::Informer(Client& client, InformerOptions options)
    : client_(client),
      options_(std::move(options)),
      model_(options_.expected),
      following_([this](const std::stop_token& stop) { run(stop); }),
      polling_([this](const std::stop_token& stop) { poll(stop); }) {}

Informer::~Informer() {
  // Both threads are asked to stop before the first is joined.
  following_.request_stop();
  polling_.request_stop();
}

void Informer::wait_for_first_read(const std::stop_token& stop) const {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, stop, [this] { return model_.is_loaded || model_.error(); });
}

void Informer::want_names() {
  names_wanted_until_ = BootClock::now() + kNamesKept;
}

void Informer::change(const std::function<bool(Model&, std::int64_t)>& edit) {
  {
    const std::lock_guard lock(mutex_);
    const std::int64_t now_ms = session::wall_clock_ms();
    const bool has_changed = edit(model_, now_ms);
    if (!model_.cache.refresh(now_ms) && !has_changed) return;
  }
  changed_.notify_all();
  if (options_.on_change) options_.on_change();
}

void Informer::record_error(const Error& error) {
  if (error.code == Errc::cancelled) return;
  change([&](Model& model, std::int64_t now_ms) {
    model.cache.set_error(error, now_ms);
    if (error.code != Errc::permission_denied) return true;
    model.cache.forget();
    model.names.mod_revisions.clear();
    model.is_loaded = false;
    // A user's token may be refused for a moment, while permissions are being changed.
    model.needs_login = client_.options().user.empty() ? error.reason != ErrorReason::missing_right
                                                       : error.reason == ErrorReason::login_refused;
    return true;
  });
  must_reload_ = true;
}

void Informer::run(const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    const Instant began = BootClock::now();
    const Result<void> loaded = load(stop);
    // Pause between loads, or a store that cancels every watch would be read in a tight loop.
    Duration interval = kPauseBetweenLoads;
    if (loaded) {
      interval += 3 * (BootClock::now() - began);
      follow(stop);
    } else {
      record_error(loaded.error());
      if (with_model([](const Model& model) { return model.needs_login; }))
        interval = kPauseWhileLockedOut;
    }
    sleep_for(began + interval - BootClock::now(), stop);
  }
}

Result<void> Informer::load(const std::stop_token& stop) {
  must_reload_ = false;
  if (options_.is_anonymous) {
    if (Result<void> open = check_open_to_all(client_, stop); !open) return open;
  }
  Result<Permissions> permissions = read_permissions(client_, options_.scope, stop);
  if (!permissions) return permissions.error();
  Result<KeyCache> keys = read_recipe_keys(client_, *permissions, stop);
  if (!keys) return keys.error();
  Result<PolledItems> polled = read_polled_items(client_, permissions->reads, stop);
  if (!polled) return polled.error();
  change([&](Model& model, std::int64_t /*now_ms*/) {
    if (model.is_loaded && model.permissions.reads != permissions->reads) model.cache.forget();
    model.cache.load(*std::move(keys));
    model.cache.set_polled(*std::move(polled));
    model.permissions = *std::move(permissions);
    model.names = {};
    model.is_loaded = true;
    model.needs_login = false;
    return true;
  });
  return {};
}

void Informer::follow(const std::stop_token& stop) {
  const auto [permissions, revision] = with_model(
      [](const Model& model) { return std::pair(model.permissions, model.cache.keys().revision); });
  RangeFollowers followers(
      client_, permissions.reads,
      {.after = revision, .detail = machine::Detail::count, .probe_interval = kPollInterval});
  NameFollower names(client_, intersection(permissions.reads, permissions.browsable));
  while (!stop.stop_requested() && !must_reload_) {
    std::vector<Event> events;
    for (auto& [index, update] : followers.take(stop, kClockInterval)) {
      if (auto* advanced = std::get_if<machine::Advanced>(&update)) {
        std::ranges::move(advanced->events, std::back_inserter(events));
      } else if (const auto* loaded = std::get_if<machine::Loaded>(&update)) {
        if (!loaded->resumed) return;
      } else if (const auto& problem = std::get<machine::Reachability>(update).problem) {
        return record_error(*problem);
      }
    }
    const bool has_events = !events.empty();
    const Instant began = BootClock::now();
    change([&](Model& model, std::int64_t now_ms) {
      if (!model.is_loaded) return false;
      model.cache.apply(events, now_ms);
      return names.update(model, began < names_wanted_until_.load());
    });
    // Pause briefly, so that the events that arrive meanwhile are decoded as one batch.
    if (has_events) sleep_for(kLeastPause + (BootClock::now() - began), stop);
  }
}

void Informer::poll(const std::stop_token& stop) {
  for (int round = 1; !stop.stop_requested(); ++round) {
    const bool is_thorough = round % kPollsUntilThorough == 0;
    check_permissions(stop, is_thorough);
    // Renewing a detached lock changes no key, so poll its lease, and more often near its expiry.
    const std::int64_t soon_ms =
        session::wall_clock_ms() + kPollsUntilThorough * kPollInterval.count();
    const auto [needs_login, before, leases] = with_model([&](const Model& model) {
      return std::tuple(model.needs_login, model.cache.state().cluster,
                        model.error()
                            ? std::vector<LeaseId>()
                            : model.cache.detached_leases(is_thorough ? INT64_MAX : soon_ms));
    });
    if (!needs_login) {
      ClusterState cluster = read_cluster(client_, before, stop);
      const auto expires_ms = read_expiries(client_, leases, stop);
      const KeyRanges readable = with_model(
          [](const Model& model) { return model.error() ? KeyRanges() : model.permissions.reads; });
      auto bridges = read_bridges_within(client_, readable);
      Result<PolledItems> polled = read_polled_items(client_, readable, stop);
      if (stop.stop_requested()) return;
      change([&](Model& model, std::int64_t now_ms) {
        if (!model.needs_login) {
          model.cache.set_cluster(std::move(cluster));
          model.cache.set_bridges(std::move(bridges));
        }
        // The permissions may have changed meanwhile. After an error, the last state stays.
        if (polled && model.is_loaded && readable == model.permissions.reads)
          model.cache.set_polled(*std::move(polled));
        model.cache.set_expiries(expires_ms);
        return add_sample(model, now_ms);
      });
    }
    const Instant asleep = BootClock::now();
    sleep_for(kPollInterval, stop);
    if (BootClock::now() - asleep > kSleepMax) must_reload_ = true;
  }
}

void Informer::check_permissions(const std::stop_token& stop, bool is_thorough) {
  const auto permissions = with_model([](const Model& model) {
    return model.is_loaded && !model.error() ? std::optional(model.permissions) : std::nullopt;
  });
  if (!permissions) return;
  if (options_.is_anonymous) {
    const Result<void> open = check_open_to_all(client_, stop);
    if (!open && open.error().code == Errc::permission_denied) record_error(open.error());
    return;
  }
  // Check the permission for the whole ranges. A follower checks only one key of a large range.
  const Result<std::int64_t> probed = probe_ranges(client_, permissions->reads, {.stop = stop});
  if (!probed) return record_error(probed.error());
  if (!is_thorough) return;
  const Result<Permissions> now = read_permissions(client_, options_.scope, stop);
  if (now && *now != *permissions) must_reload_ = true;
}

}  // namespace conclave::console
