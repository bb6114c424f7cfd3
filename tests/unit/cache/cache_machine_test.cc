// A cache on a store whose responses and events arrive late, in any order.

#include "conclave/cache/cache_machine.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <variant>

#include <gtest/gtest.h>

#include "tests/support/simulated/model_store.h"

namespace conclave::cache {
namespace {

using Keys = std::map<std::string, std::int64_t>;  // with their mod_revision

class DelayedCache {
 public:
  explicit DelayedCache(std::uint64_t seed) : random_(seed) {
    write();
    machine_.start(now_);
    collect();
  }

  void step(bool is_calm) {
    switch (random_() % (is_calm ? 4 : 9)) {
      case 0:
        serve_a_read();
        break;
      case 1:
        deliver_a_response(is_calm);
        break;
      case 2:
        deliver_a_revision();
        break;
      case 3:
        now_ += std::chrono::milliseconds(20);
        if (now_ >= machine_.timer()) machine_.on_timer(now_);
        break;
      case 4:
        began_at_[++syncs_] = store_.revision();
        machine_.sync(now_, syncs_);
        break;
      case 5:
        if (random_() % 20 == 0) store_.compact(store_.revision());
        break;
      default:
        write();
    }
    collect();
  }

  // The view must equal the store at some revision since the beginning of the last ended sync.
  bool shows_what_was_synced() const {
    if (machine_.state().synced == 0) return true;
    Keys shown;
    for (const KeyValue* kv : machine_.state().view.list()) shown[kv->key] = kv->mod_revision;
    const auto since = history_.find(began_at_.at(machine_.state().synced));
    return std::any_of(since, history_.end(), [&](const auto& at) { return at.second == shown; });
  }
  bool has_ended_all_syncs() const { return machine_.state().synced == syncs_; }

 private:
  void write() {
    const std::string key = (random_() % 2 == 0 ? "in/" : "out/") + std::to_string(random_() % 3);
    Txn txn;
    txn.success.push_back(random_() % 2 == 0 ? Op(Put{.key = key}) : Op(Delete{.key = key}));
    ASSERT_TRUE(store_.txn(txn));
    Keys& keys = history_[store_.revision()];
    for (const auto& [name, kv] : store_.keys()) {
      if (name.starts_with("in/")) keys[name] = kv.mod_revision;
    }
  }
  void collect() {
    for (const CacheMachine::Action& action : machine_.take_actions()) {
      if (const auto* read = std::get_if<machine::SendGet>(&action)) reads_.push_back(*read);
      if (const auto* start = std::get_if<machine::StartWatch>(&action)) watch_ = start->watch;
      if (std::holds_alternative<machine::StopWatch>(action)) watch_.reset();
    }
  }
  void serve_a_read() {
    if (reads_.empty()) return;
    responses_.emplace_back(reads_.front().request, store_.get(reads_.front().get));
    reads_.pop_front();
  }
  void deliver_a_response(bool is_calm) {
    if (responses_.empty()) return;
    std::swap(responses_.front(), responses_[random_() % responses_.size()]);
    auto [request, response] = responses_.front();
    responses_.pop_front();
    if (!is_calm && random_() % 10 == 0) response = Error{Errc::unavailable, "no leader"};
    machine_.on_get(now_, request, response);
  }
  void deliver_a_revision() {
    if (!watch_ || watch_->start_revision > store_.revision()) return;
    const std::int64_t revision = watch_->start_revision++;
    WatchNotice notice{.revision = revision};
    if (revision < store_.compact_revision()) {
      notice.kind = WatchNotice::Kind::compacted;
    } else if (notice.events = store_.events(*watch_, revision, revision); notice.events.empty()) {
      return;
    }
    machine_.on_watch(now_, notice);
  }

  std::mt19937_64 random_;
  Instant now_{};
  sim::ModelStore store_;
  CacheMachine machine_{machine::FollowOptions::of_prefix("in/")};
  std::deque<machine::SendGet> reads_;
  std::deque<std::pair<std::uint64_t, Result<GetResult>>> responses_;
  std::optional<Watch> watch_;
  std::uint64_t syncs_ = 0;
  std::map<std::uint64_t, std::int64_t> began_at_;
  std::map<std::int64_t, Keys> history_;
};

TEST(CacheMachine, EverySyncEndsAndNoLaterViewIsOlder) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    DelayedCache cache(seed);
    for (int step = 0; step < 300; ++step) {
      cache.step(/*is_calm=*/step % 100 >= 60);
      ASSERT_TRUE(cache.shows_what_was_synced()) << "seed " << seed << ", step " << step;
    }
    for (int step = 0; step < 5000 && !cache.has_ended_all_syncs(); ++step) cache.step(true);
    ASSERT_TRUE(cache.has_ended_all_syncs()) << "seed " << seed;
  }
}

}  // namespace
}  // namespace conclave::cache
