#include "conclave/console/reading/follower.h"

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "conclave/console/reading/store_reading.h"
#include "conclave/session/await.h"
#include "conclave/session/wall_clock.h"

namespace conclave::console {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kPollInterval(2'000);
constexpr milliseconds kProbeTimeout(3'000);
// A right that is taken away shows at the next poll; one that is granted, at a thorough one.
constexpr int kPollsUntilThorough = 5;
// After a longer sleep than this, anything may have happened to the store.
constexpr milliseconds kLongestSleep(6'000);
// Deadlines pass without an event.
constexpr milliseconds kClockInterval(100);
constexpr milliseconds kLeastPause(20);
constexpr milliseconds kPauseBetweenLoads(500);
// etcd logs each attempt to find out that authentication is still on.
constexpr milliseconds kPauseWhileLockedOut(15'000);
constexpr std::int64_t kSampledMs = 3'600'000;
constexpr std::int64_t kSampleIntervalMs = 10'000;
// The first samples come at each poll, so that a new console soon has charts.
constexpr std::size_t kQuickSamples = 15;

void pause_for(const std::stop_token& stop, Duration time) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
}

Error login_needed() {
  return {Errc::permission_denied, "authentication is on"};
}

bool add_sample(Knowledge& known, std::int64_t now_ms) {
  std::deque<Sample>& samples = known.samples;
  std::erase_if(samples, [now_ms](const Sample& one) {
    return one.time_ms < now_ms - kSampledMs || one.time_ms > now_ms;
  });
  if (!known.is_loaded || known.trouble) return false;
  if (samples.size() >= kQuickSamples && now_ms - samples.back().time_ms < kSampleIntervalMs) {
    return false;
  }
  const Situation& now = known.keeper.situation();
  const auto is_away = [](const MemberState& one) {
    return one.role == MemberState::Role::unreachable;
  };
  if (std::ranges::all_of(now.cluster.members, is_away)) return false;
  Sample sample{now_ms, std::max(now.cluster.revision, known.keeper.keys().revision)};
  for (const MemberState& member : now.cluster.members) {
    sample.size_bytes = std::max(sample.size_bytes, member.size_bytes);
  }
  sample.holders = std::ssize(now.locks);
  for (const auto& [name, semaphore] : now.semaphores) {
    sample.holders += std::ssize(semaphore.holders);
  }
  for (const auto& [name, rollout] : now.rollouts) sample.holders += rollout.state.running;
  for (const auto& [name, service] : now.services) {
    sample.instances += std::ssize(service.view->available());
  }
  samples.push_back(sample);
  return true;
}

}  // namespace

// From the client's thread and the polling one to the following one.
struct Follower::Inbox {
  std::mutex mutex;
  std::condition_variable_any filled;
  std::vector<Event> events;
  bool is_broken = false;  // the store has to be read again

  void take(const WatchNotice& notice) {
    using Kind = WatchNotice::Kind;
    if (notice.kind == Kind::compacted || notice.kind == Kind::failed) return break_off();
    const std::lock_guard lock(mutex);
    for (const Event& event : notice.events) {
      if (owner_of(event.kv)) {
        events.push_back(event);
      } else {
        events.push_back({event.type, {event.kv.key, "", 0, event.kv.mod_revision}, std::nullopt});
      }
    }
    filled.notify_one();
  }

  void break_off() {
    const std::lock_guard lock(mutex);
    is_broken = true;
    filled.notify_one();
  }
};

Follower::Follower(Client& client, FollowOptions options)
    : client_(client),
      options_(std::move(options)),
      inbox_(std::make_shared<Inbox>()),
      knowledge_(options_.expected),
      following_([this](const std::stop_token& stop) { follow(stop); }),
      polling_([this](const std::stop_token& stop) { poll(stop); }) {}

Follower::~Follower() {
  following_.request_stop();
  polling_.request_stop();
  following_.join();
  polling_.join();
}

void Follower::wait_for_first_look(const std::stop_token& stop) const {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, stop, [this] { return knowledge_.is_loaded || knowledge_.trouble; });
}

void Follower::change(const std::function<bool(Knowledge&, std::int64_t)>& edit) {
  {
    const std::lock_guard lock(mutex_);
    const std::int64_t now_ms = session::wall_clock_ms();
    const bool is_news = edit(knowledge_, now_ms);
    if (!knowledge_.keeper.refresh(now_ms) && !is_news) return;
  }
  changed_.notify_all();
  if (options_.on_change) options_.on_change();
}

void Follower::note_trouble(const Error& error) {
  if (error.code == Errc::cancelled) return;
  // A user's token may be refused for a moment, while rights are being changed.
  const bool is_nobody = client_.options().user.empty()
                             ? error.reason != ErrorReason::missing_right
                             : error.reason == ErrorReason::login_refused;
  change([&](Knowledge& known, std::int64_t now_ms) {
    if (!known.trouble) known.trouble_since_ms = now_ms;
    known.trouble = error;
    if (error.code != Errc::permission_denied) return true;
    known.keeper.forget();
    known.is_loaded = false;
    known.needs_login = is_nobody;
    return true;
  });
}

void Follower::follow(const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    const Instant began = BootClock::now();
    const Result<void> loaded = load(stop);
    // A store that ends every watch must not be read without a pause.
    Duration interval = kPauseBetweenLoads;
    if (loaded) {
      interval += 3 * (BootClock::now() - began);
      take_events(stop);
    } else {
      note_trouble(loaded.error());
      if (look([](const Knowledge& known) { return known.needs_login; })) {
        interval = kPauseWhileLockedOut;
      }
    }
    watch({}, 0);
    pause_for(stop, began + interval - BootClock::now());
  }
}

Result<void> Follower::load(const std::stop_token& stop) {
  if (options_.is_for_strangers) {
    const Result<bool> is_closed = requires_login(client_, stop);
    if (!is_closed) return is_closed.error();
    if (*is_closed) return login_needed();
  }
  Result<Rights> rights = read_rights(client_, stop);
  if (!rights) return rights.error();
  Result<KeyCopy> copy = read_copy(client_, rights->reads, /*with_names=*/true, stop);
  if (!copy) return copy.error();
  watch(rights->reads, copy->revision);
  change([&](Knowledge& known, std::int64_t /*now_ms*/) {
    if (known.is_loaded && known.rights.reads != rights->reads) known.keeper.forget();
    known.keeper.load(std::move(*copy));
    known.rights = std::move(*rights);
    known.is_loaded = true;
    known.needs_login = false;
    known.trouble.reset();
    return true;
  });
  return {};
}

void Follower::watch(const std::vector<KeyRange>& ranges, std::int64_t after) {
  Store& store = client_;
  static_cast<void>(session::await<Result<void>>(store.executor(), [&](const auto& done) {
    watches_.clear();
    {
      const std::lock_guard lock(inbox_->mutex);
      inbox_->events.clear();
      inbox_->is_broken = false;
    }
    for (const KeyRange& range : ranges) {
      watches_.push_back(
          store.watch({.key = range.request_key(),
                       .range_end = range.request_end(),
                       .start_revision = after + 1,
                       .seen_revision = after},
                      [inbox = inbox_](const WatchNotice& notice) { inbox->take(notice); }));
    }
    done(Result<void>());
  }));
}

void Follower::take_events(const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    std::vector<Event> events;
    {
      std::unique_lock lock(inbox_->mutex);
      inbox_->filled.wait_for(lock, stop, kClockInterval,
                              [this] { return inbox_->is_broken || !inbox_->events.empty(); });
      if (inbox_->is_broken) return;
      events.swap(inbox_->events);
    }
    const bool has_events = !events.empty();
    const Instant began = BootClock::now();
    change([&events](Knowledge& known, std::int64_t now_ms) {
      if (known.is_loaded) known.keeper.apply(std::move(events), now_ms);
      return false;
    });
    // Changes that come meanwhile are decoded together.
    if (has_events) pause_for(stop, kLeastPause + (BootClock::now() - began));
  }
}

void Follower::poll(const std::stop_token& stop) {
  for (int round = 1; !stop.stop_requested(); ++round) {
    check_store(stop, round % kPollsUntilThorough == 0);
    const auto before = look([](const Knowledge& known) {
      return known.needs_login ? std::nullopt : std::optional(known.keeper.situation().cluster);
    });
    if (before) {
      ClusterState cluster = read_cluster(client_, *before, stop);
      if (stop.stop_requested()) return;
      change([&cluster](Knowledge& known, std::int64_t now_ms) {
        if (!known.needs_login) known.keeper.set_cluster(std::move(cluster));
        return add_sample(known, now_ms);
      });
    }
    const Instant asleep = BootClock::now();
    pause_for(stop, kPollInterval);
    if (BootClock::now() - asleep > kLongestSleep) inbox_->break_off();
  }
}

// A watch is silent while its store is away, and etcd lets it go on after the right to it is gone.
void Follower::check_store(const std::stop_token& stop, bool is_thorough) {
  const auto [is_live, rights, revision, names] = look([](const Knowledge& known) {
    return std::tuple(known.is_loaded && !known.trouble, known.rights, known.keeper.keys().revision,
                      std::ssize(known.keeper.keys().names));
  });
  if (!is_live) return;
  Result<std::int64_t> probed = probe_ranges(client_, rights.reads, {kProbeTimeout, stop});
  if (probed && options_.is_for_strangers) {
    const Result<bool> is_closed = requires_login(client_, stop);
    if (is_closed && *is_closed) probed = login_needed();
  }
  if (!probed) note_trouble(probed.error());
  if (!probed || *probed < revision) return inbox_->break_off();
  if (!is_thorough) return;
  // A store that was wiped or restored between two polls may have passed its former revision.
  const Result<std::int64_t> count = count_keys(client_, rights.reads, revision, stop);
  if (count && *count != names) return inbox_->break_off();
  if (options_.is_for_strangers) return;
  if (const auto now = read_rights(client_, stop); now && *now != rights) inbox_->break_off();
}

}  // namespace conclave::console
