#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <variant>

#include "conclave/base/bytes.h"
#include "conclave/machine/driver.h"
#include "conclave/machine/mirror.h"
#include "conclave/rollout/entries.h"
#include "conclave/rollout/inbox.h"
#include "conclave/session/await.h"
#include "conclave/session/key_part.h"
#include "conclave/session/store_calls.h"

namespace conclave {
namespace {

using MirrorNews = std::variant<machine::Loaded, machine::Advanced, machine::MirrorFailed>;

class SharedKeysMirror final : public machine::Driver<SharedKeysMirror> {
 public:
  SharedKeysMirror(Store& store, const rollout::Keys& keys, std::int64_t after,
                   std::shared_ptr<rollout::Inbox<MirrorNews>> inbox)
      : Driver(store),
        mirror_({.key = keys.shared, .range_end = prefix_end(keys.shared), .after = after}),
        inbox_(std::move(inbox)) {}

  void start() {
    mirror_.start(present());
    run();
  }
  using Driver::stop;

 private:
  friend Driver;
  machine::Mirror& machine() { return mirror_; }
  void before_answer() { mirror_.on_cluster(present(), store().cluster_id()); }
  void report(MirrorNews news) { inbox_->push(std::move(news)); }

  machine::Mirror mirror_;
  std::shared_ptr<rollout::Inbox<MirrorNews>> inbox_;
};

// Turns the changes of a rollout's shared keys into events. Pure.
class EventReader {
 public:
  explicit EventReader(const rollout::Keys& keys) : keys_(keys) {}

  std::vector<RolloutEvent> take(const machine::Loaded& loaded) {
    holders_.clear();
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
      return entry.second.is_late(now_ms) &&
             (plan_.terms.release_overdue || !entry.second.is_counted());
    });
  }

 private:
  std::string stop() const {
    return failures_.empty() ? "" : rollout::Failures::decode(failures_, plan_.round).stop;
  }
  void note(const KeyValue& kv) {
    if (kv.key == keys_.plan) plan_ = rollout::StoredPlan::decode(kv.value).value_or(plan_);
    if (kv.key == keys_.failures) failures_ = kv.value;
    if (!kv.key.starts_with(keys_.holders)) return;
    holders_[kv.key] = rollout::Holder::decode(rollout::Keys::id_in(keys_.holders, kv.key),
                                               kv.value, kv.mod_revision);
  }

  const rollout::Keys& keys_;
  rollout::StoredPlan plan_{};
  std::string failures_{};
  std::map<std::string, rollout::Holder> holders_{};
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
  const auto inbox = std::make_shared<rollout::Inbox<MirrorNews>>();
  const auto mirror = std::make_shared<SharedKeysMirror>(*store_, keys, plan->revision, inbox);
  executor.post([mirror] { mirror->start(); });
  if (wait.on_note) wait.on_note("watching " + name_);
  EventReader reader(keys);
  Result<void> ended;
  const Instant end = wait.deadline.value_or(Instant::max());
  for (Instant count_at{}; ended && !wait.stop.stop_requested() && executor.now() < end;) {
    if (executor.now() >= count_at) {
      if (reader.has_unsettled_holder(executor.wall_clock_ms())) static_cast<void>(count_overdue());
      count_at = executor.now() + std::chrono::seconds(1);
    }
    const std::optional<MirrorNews> news = inbox->pop(executor, wait.stop, std::min(end, count_at));
    if (!news) continue;
    if (const auto* failed = std::get_if<machine::MirrorFailed>(&*news)) {
      ended = failed->error;
      continue;
    }
    const auto* loaded = std::get_if<machine::Loaded>(&*news);
    for (const RolloutEvent& event : loaded != nullptr
                                         ? reader.take(*loaded)
                                         : reader.take(std::get<machine::Advanced>(*news))) {
      on_event(event);
    }
  }
  static_cast<void>(session::await<Result<void>>(executor, [mirror](const auto& done) {
    mirror->stop();
    done({});
  }));
  return ended;
}

}  // namespace conclave
