#include "conclave/election/leader_cache_machine.h"

#include <algorithm>
#include <utility>

#include "conclave/election/leader_state.h"
#include "conclave/session/turn/turn_key.h"

namespace conclave::election {
namespace {

machine::PrefixFollower retrying_follower(machine::FollowOptions options) {
  options.retries_refusals = true;
  return machine::PrefixFollower(std::move(options));
}

}  // namespace

LeaderCacheMachine::LeaderCacheMachine(const std::string& name, bool with_state,
                                       std::string_view key_namespace)
    : name_(name), key_namespace_(key_namespace) {
  ranges_.push_back(
      {retrying_follower(machine::FollowOptions::of_prefix(session::queue_prefix(name)))});
  if (with_state) ranges_.push_back({retrying_follower({.key = state_key(name)})});
}

void LeaderCacheMachine::start(Instant now) {
  if (name_.empty()) return;
  for (Range& range : ranges_) range.follower.start(now);
}

void LeaderCacheMachine::on_cluster(Instant now, std::uint64_t cluster_id) {
  for (Range& range : ranges_) range.follower.on_cluster(now, cluster_id);
}

void LeaderCacheMachine::on_get(Instant now, std::uint64_t request,
                                const Result<GetResult>& response) {
  ranges_.at(request % 2).follower.on_get(now, request / 2, response);
}

void LeaderCacheMachine::on_watch(Instant now, machine::WatchId id, const WatchNotice& notice) {
  ranges_.at(static_cast<std::size_t>(id)).follower.on_watch(now, notice);
}

void LeaderCacheMachine::on_timer(Instant now) {
  for (Range& range : ranges_) range.follower.on_timer(now);
}

Instant LeaderCacheMachine::timer() const {
  return std::min(ranges_.front().follower.timer(), ranges_.back().follower.timer());
}

std::vector<LeaderCacheMachine::Action> LeaderCacheMachine::take_actions() {
  std::vector<Action> actions;
  for (std::uint32_t index = 0; index < ranges_.size(); ++index) {
    Range& range = ranges_.at(index);
    for (machine::FollowAction& action : range.follower.take_actions()) {
      if (auto* read = std::get_if<machine::SendGet>(&action)) {
        read->request = 2 * read->request + index;
        actions.emplace_back(std::move(*read));
      } else if (auto* watch = std::get_if<machine::StartWatch>(&action)) {
        range.is_watching = true;
        actions.emplace_back(machine::StartWatch{machine::WatchId{index}, std::move(watch->watch)});
      } else if (std::holds_alternative<machine::StopWatch>(action)) {
        range.is_watching = false;
        actions.emplace_back(machine::StopWatch{machine::WatchId{index}});
      } else if (const auto* loaded = std::get_if<machine::Loaded>(&action)) {
        range.is_loaded = true;
        range.keys.clear();
        for (const KeyValue& kv : loaded->kvs) range.keys[kv.key] = kv;
      } else if (const auto* advanced = std::get_if<machine::Advanced>(&action)) {
        for (const Event& event : advanced->events) {
          range.keys.erase(event.kv.key);
          if (event.type == Event::Type::put) range.keys[event.kv.key] = event.kv;
        }
      }
    }
  }
  return actions;
}

bool LeaderCacheMachine::lacks_permission_to_state() const {
  const std::optional<Error>& problem = ranges_.back().follower.problem();
  return ranges_.size() > 1 && problem && problem->reason == ErrorReason::missing_right;
}

LeaderView LeaderCacheMachine::view() const {
  if (name_.empty()) return {.problem = Error{Errc::invalid_argument, "a name must not be empty"}};
  const Range& queue = ranges_.front();
  const Range& state = ranges_.back();
  const auto is_unanswered = [](const Range& one) {
    return !one.is_loaded && !one.follower.problem();
  };
  if (std::ranges::any_of(ranges_, is_unanswered)) return {};
  LeaderView view;
  const std::string prefix = session::queue_prefix(name_);
  for (const auto& [key, kv] : queue.keys) {
    if (!session::is_contender(prefix, key, kv.lease)) continue;
    if (view.leader && view.leader->fence.revision < kv.create_revision) continue;
    view.leader = Leader{key, kv.value, {kv.create_revision}, kv.lease, kv.mod_revision};
  }
  if (view.leader && &state != &queue && !state.keys.empty() && !lacks_permission_to_state()) {
    view.state = state_of(*view.leader, state.keys.begin()->second.value);
  }
  const auto is_current = [](const Range& one) {
    return one.is_watching && !one.follower.problem();
  };
  view.current = is_current(queue) && (is_current(state) || lacks_permission_to_state());
  const bool is_about_queue = queue.follower.problem().has_value();
  view.problem = (is_about_queue ? queue : state).follower.problem();
  if (view.problem && view.problem->reason == ErrorReason::missing_right) {
    view.problem->message += "; the user needs permission to read " +
                             (is_about_queue ? "the prefix " + key_namespace_ + prefix
                                             : key_namespace_ + state_key(name_));
  }
  return view;
}

Instant LeaderCacheMachine::stale_at() const {
  Instant answered_at = ranges_.front().follower.answered_at();
  if (!lacks_permission_to_state())
    answered_at = std::min(answered_at, ranges_.back().follower.answered_at());
  return answered_at + 2 * machine::FollowOptions().probe_interval;
}

}  // namespace conclave::election
