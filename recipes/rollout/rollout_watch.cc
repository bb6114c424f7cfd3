#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <variant>

#include "conclave/machine/blocking_follower.h"
#include "conclave/rollout/entries.h"
#include "conclave/session/key_part.h"
#include "conclave/session/store_calls.h"

namespace conclave {
namespace {

// Turns the changes of a rollout's shared keys into events. Pure.
class EventReader {
 public:
  explicit EventReader(const rollout::Keys& keys) : keys_(keys) {}

  std::vector<RolloutEvent> take(const machine::Loaded& loaded) {
    holders_.clear();
    timers_.clear();
    plan_ = {};
    failures_.clear();
    for (const KeyValue& kv : loaded.kvs) note(kv);
    if (!loaded.gap) return {};
    return {{"gap", "", plan_.terms.version, "the store has compacted or lost events",
             loaded.revision}};
  }

  // A permit that goes without news has succeeded: that needs no put, which a full store refuses.
  std::vector<RolloutEvent> take(const machine::Advanced& advanced) {
    const std::string stop_before = stop();
    std::vector<RolloutEvent> events;
    std::optional<RolloutEvent> news;
    for (const Event& event : advanced.events) {
      const KeyValue& kv = event.kv;
      if (event.type == Event::Type::put) {
        note(kv);
        if (kv.key == keys_.news) news = rollout::decode_news(kv.value);
        if (kv.key.starts_with(keys_.holders) && kv.version == 1) {
          events.push_back({"start", holders_[kv.key].id, holders_[kv.key].version});
        }
      } else if (kv.key == keys_.plan) {
        news = {"delete", "", plan_.terms.version};
      } else if (kv.key == keys_.failures) {
        failures_.clear();
      } else if (kv.key.starts_with(keys_.timers)) {
        timers_.erase(kv.key);
      } else if (const auto gone = holders_.extract(kv.key)) {
        events.push_back({"success", gone.mapped().id, gone.mapped().version});
      }
    }
    if (news) events = {*std::move(news)};
    if (!stop().empty() && stop_before.empty()) {
      events.push_back({"stop", "", plan_.terms.version, stop()});
    }
    for (RolloutEvent& event : events) event.revision = advanced.revision;
    return events;
  }

  bool has_unsettled_holder(std::int64_t now_ms) const {
    return std::ranges::any_of(holders_, [&](const auto& entry) {
      rollout::Holder holder = entry.second;
      holder.timer_running = timers_.contains(holder.timer);
      return holder.is_late(now_ms) && (plan_.terms.release_overdue || !holder.is_counted());
    });
  }

 private:
  std::string stop() const {
    return failures_.empty() ? "" : rollout::Failures::decode(failures_, plan_.round).stop;
  }
  void note(const KeyValue& kv) {
    if (kv.key == keys_.plan) plan_ = rollout::StoredPlan::decode(kv.value).value_or(plan_);
    if (kv.key == keys_.failures) failures_ = kv.value;
    if (kv.key.starts_with(keys_.timers)) timers_.insert(kv.key);
    if (!kv.key.starts_with(keys_.holders)) return;
    holders_[kv.key] = rollout::Holder::decode(rollout::Keys::id_in(keys_.holders, kv.key),
                                               kv.value, kv.mod_revision);
  }

  const rollout::Keys& keys_;
  rollout::StoredPlan plan_{};
  std::string failures_{};
  std::map<std::string, rollout::Holder> holders_{};
  std::set<std::string> timers_{};
};

}  // namespace

Result<void> Rollout::watch(const std::function<void(const RolloutEvent&)>& on_event,
                            const RolloutWait& wait) const {
  if (auto good = session::check_part("the rollout's name", name_); !good) return good;
  const rollout::Keys keys(name_);
  const Result<GetResult> plan = session::read(*store_, {.key = keys.plan, .keys_only = true});
  if (!plan) return plan.error();
  if (plan->kvs.empty()) return rollout::no_such_rollout(keys);
  Executor& executor = store_->executor();
  auto options = machine::FollowOptions::of_prefix(keys.shared);
  options.after = plan->revision;
  machine::BlockingFollower follower(*store_, std::move(options));
  if (wait.on_note) wait.on_note("watching " + name_);
  EventReader reader(keys);
  const Instant end = wait.deadline.value_or(Instant::max());
  for (Instant count_at{}; !wait.stop.stop_requested() && executor.now() < end;) {
    if (executor.now() >= count_at) {
      if (reader.has_unsettled_holder(executor.wall_clock_ms())) static_cast<void>(count_overdue());
      count_at = executor.now() + std::chrono::seconds(1);
    }
    const auto update = follower.next(wait.stop, std::min(end, count_at));
    if (!update) continue;
    if (const auto* loaded = std::get_if<machine::Loaded>(&*update)) {
      std::ranges::for_each(reader.take(*loaded), std::cref(on_event));
    } else if (const auto* advanced = std::get_if<machine::Advanced>(&*update)) {
      std::ranges::for_each(reader.take(*advanced), std::cref(on_event));
    } else if (const auto& problem = std::get<machine::Reachability>(*update).problem;
               problem && !machine::is_transient(problem->code)) {
      return *problem;
    }
  }
  return {};
}

}  // namespace conclave
