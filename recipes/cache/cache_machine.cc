#include "conclave/cache/cache_machine.h"

#include <utility>
#include <variant>

namespace conclave::cache {

constexpr std::int64_t kPageBytes = std::int64_t{1} << 20;
// To find the latest write, etcd loads every key of the range from its disk.
constexpr Duration kScanTimeout = std::chrono::minutes(1);

std::optional<Result<KeyView>> State::sync_result(std::uint64_t number) const {
  if (synced >= number) return view;
  return is_refused() ? std::optional<Result<KeyView>>(problem) : std::nullopt;
}

void CacheMachine::sync(Instant now, std::uint64_t number) {
  asked_ = std::max(asked_, number);
  take_updates(now);
}

void CacheMachine::on_get(Instant now, std::uint64_t request, const Result<GetResult>& response) {
  if (request >= kFirstRequest) {
    if (request == request_) on_sync_read(now, response);
    return take_updates(now);
  }
  // A page must arrive within the request timeout, so adapt its number of keys to their size.
  if (!response) {
    page_keys_ = std::max<std::int64_t>(page_keys_ / 4, 1);
  } else if (!response->kvs.empty()) {
    std::int64_t bytes = 1;
    for (const KeyValue& kv : response->kvs) bytes += std::ssize(kv.key) + std::ssize(kv.value);
    page_keys_ =
        std::clamp<std::int64_t>(kPageBytes * std::ssize(response->kvs) / bytes, 1, kPageKeysMax);
  }
  FollowingMachine::on_get(now, request, response);
}

void CacheMachine::on_sync_read(Instant now, const Result<GetResult>& response) {
  if (!round_) return;
  if (!response) {
    round_.reset();
    retry_at_ = now + backoff_.next();
  } else if (response->revision < round_->seen) {
    follower_.reload(now);  // The store was wiped or restored.
  } else if (round_->goal != 0) {
    round_->keys = *response;
  } else if (round_->goal = response->revision; revision() < round_->goal) {
    Get latest = range_;
    latest.limit = 1;
    latest.sort_order = SortOrder::descending;
    latest.sort_target = SortTarget::mod_revision;
    latest.keys_only = true;
    latest.min_mod_revision = revision() + 1;
    actions_.emplace_back(machine::SendGet{++request_, std::move(latest), now + kScanTimeout});
  }
}

void CacheMachine::advance_sync(Instant now) {
  if (now >= retry_at_) retry_at_ = Instant::max();
  // A reload can go back to an older revision, or to another store.
  if (!state_.is_watching) return round_.reset();
  if (round_ && round_->goal != 0) {
    if (const std::optional<GetResult>& keys = round_->keys;
        keys && std::cmp_equal(keys->count, state_.view.size()) &&
        (keys->kvs.empty() || keys->kvs.front().mod_revision <= revision())) {
      equal_at_ = keys->revision;
    }
    if (revision() < round_->goal) return;
    state_.synced = round_->number;
    round_.reset();
    backoff_.reset();
  }
  if (round_ || state_.synced == asked_ || retry_at_ != Instant::max()) return;
  round_ = Round{.number = asked_, .seen = revision()};
  actions_.emplace_back(machine::SendGet{
      ++request_, {.key = range_.key, .count_only = true}, now + machine::kRequestTimeout});
}

void CacheMachine::take_updates(Instant now) {
  FollowingMachine::take_updates(now);
  for (Action& action : actions_) {
    auto* read = std::get_if<machine::SendGet>(&action);
    if (read != nullptr && !state_.is_watching) {
      read->get.limit = std::min(read->get.limit, page_keys_);
    }
    if (std::holds_alternative<machine::StartWatch>(action)) state_.is_watching = true;
    if (std::holds_alternative<machine::StopWatch>(action)) state_.is_watching = false;
  }
  state_.answered_at = follower_.answered_at();
  state_.problem = follower_.problem();
  advance_sync(now);
}

void CacheMachine::take(Instant, const machine::Loaded& loaded) {
  state_.view = KeyView(loaded.revision, loaded.kvs);
  ++state_.loads;
  equal_at_ = 0;
}

void CacheMachine::take(Instant, const machine::Advanced& advanced) {
  if (advanced.revision <= equal_at_) return;
  for (const Event& event : advanced.events) state_.view = state_.view.after(event);
}

}  // namespace conclave::cache
