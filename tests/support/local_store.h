#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/client/grpc/loop.h"
#include "conclave/store/store.h"

#include "tests/support/simulated/model_store.h"

namespace conclave::test {

// A Store inside this process, in real time and without a network, for tests of blocking calls.
// Leases do not expire by themselves; tests revoke them.
class LocalStore final : public Store {
 public:
  LocalStore() {
    model_.on_change = [this](const std::vector<Event>&) { post_deliveries(); };
  }
  ~LocalStore() override { loop_.stop(); }

  // While the store is away, requests get no answer until their deadline, and are not carried out.
  void set_away(bool away) { away_ = away; }

  // From the next request on.
  void set_full(bool full) {
    loop_.post([this, full] { model_.set_full(full); });
  }
  // The next transactions are not carried out, and end with these errors in turn.
  void fail_transactions(std::deque<Errc> codes) {
    loop_.post([this, codes = std::move(codes)] { failures_ = codes; });
  }
  // The next `count` revocations are not carried out, and end with `unavailable`.
  void fail_revocations(int count) {
    loop_.post([this, count] { failing_revocations_ = count; });
  }
  void back_up() {
    loop_.post([this] { backup_ = model_; });
  }
  // Returns to the keys, the leases and the revision of back_up(), and keeps the cluster id.
  void restore() {
    loop_.post([this] {
      model_ = backup_;
      const Error cause{Errc::compacted, "the store has gone back", ErrorReason::store_replaced};
      for (const std::weak_ptr<State>& weak : std::exchange(watches_, {})) {
        const auto state = weak.lock();
        if (state) state->sink({.kind = WatchNotice::Kind::compacted, .error = cause});
      }
    });
  }
  // Ends the lease and deletes its keys, as its expiry would, before the next request.
  void expire(LeaseId lease) {
    loop_.post([this, lease] { static_cast<void>(model_.revoke(lease)); });
  }
  // How many keys the answers to get() have had.
  std::size_t keys_read() const { return keys_read_; }

  // Changes the cluster id, as if another cluster with the same data had taken the store's place.
  void set_cluster_id(std::uint64_t id) { cluster_id_ = id; }

  // Call this before the first session opens. The monitor must outlive the store.
  void set_monitor(Monitor& monitor) { monitor_ = &monitor; }

  Monitor* monitor() override { return monitor_; }
  Executor& executor() override { return loop_; }
  std::uint64_t cluster_id() const override { return cluster_id_; }

  void get(Get get, Instant deadline, Done<GetResult> done) override {
    answer<GetResult>(deadline, std::move(done), [this, get] {
      Result<GetResult> read = model_.get(get);
      if (read && get.count_only) read->kvs.clear();
      if (read) keys_read_ += read->kvs.size();
      return read;
    });
  }
  void txn(Txn txn, Instant deadline, Done<TxnResult> done) override {
    answer<TxnResult>(deadline, std::move(done), [this, txn]() -> Result<TxnResult> {
      if (failures_.empty()) return model_.txn(txn);
      const Errc code = failures_.front();
      failures_.pop_front();
      return Error{code, "the test has asked for this failure"};
    });
  }
  void put(Put put, Instant deadline, Done<PutResult> done) override {
    Txn one;
    one.success.emplace_back(std::move(put));
    answer<PutResult>(deadline, std::move(done), [this, one]() -> Result<PutResult> {
      const Result<TxnResult> result = model_.txn(one);
      if (!result) return result.error();
      return PutResult{result->revision, {}};
    });
  }
  void erase(Delete erase, Instant deadline, Done<DeleteResult> done) override {
    Txn one;
    one.success.emplace_back(std::move(erase));
    answer<DeleteResult>(deadline, std::move(done), [this, one]() -> Result<DeleteResult> {
      return std::get<DeleteResult>(model_.txn(one).value().results.front());
    });
  }
  void compact(std::int64_t revision, bool, Instant deadline, Done<std::int64_t> done) override {
    answer<std::int64_t>(deadline, std::move(done), [this, revision]() -> Result<std::int64_t> {
      model_.compact(revision);
      return model_.revision();
    });
  }
  void grant(Duration ttl, LeaseId id, Instant deadline, Done<Grant> done) override {
    const Instant sent_at = loop_.now();
    answer<Grant>(deadline, std::move(done), [=, this] {
      Result<Grant> granted = model_.grant(ttl, id, sent_at);
      if (granted) granted->sent_at = sent_at;
      return granted;
    });
  }
  void revoke(LeaseId id, Instant deadline, Done<void> done) override {
    answer<void>(deadline, std::move(done), [this, id]() -> Result<void> {
      if (failing_revocations_ == 0) return model_.revoke(id);
      --failing_revocations_;
      return Error{Errc::unavailable, "the test has asked for this failure"};
    });
  }
  void renew(LeaseId id, Instant deadline, Done<Renewal> done) override {
    const Instant sent_at = loop_.now();
    answer<Renewal>(deadline, std::move(done), [=, this]() -> Result<Renewal> {
      const Result<Duration> ttl = model_.renew(id, sent_at);
      if (!ttl) return ttl.error();
      return Renewal{sent_at, *ttl};
    });
  }
  void lease_info(LeaseId, bool, Instant deadline, Done<LeaseInfo> done) override {
    answer<LeaseInfo>(deadline, std::move(done), []() -> Result<LeaseInfo> { return LeaseInfo{}; });
  }
  void leases(Instant deadline, Done<std::vector<LeaseId>> done) override {
    answer<std::vector<LeaseId>>(deadline, std::move(done), []() -> Result<std::vector<LeaseId>> {
      return std::vector<LeaseId>{};
    });
  }
  std::unique_ptr<WatchHandle> watch(Watch watch,
                                     std::function<void(const WatchNotice&)> sink) override {
    auto state = std::make_shared<State>(State{std::move(watch), std::move(sink), 0});
    state->next = state->watch.start_revision;
    state->announces = state->next == 0;
    if (state->next == 0) state->next = model_.revision() + 1;
    watches_.push_back(state);
    post_deliveries();
    return std::make_unique<Handle>(std::move(state));
  }

 private:
  struct State {
    Watch watch;
    std::function<void(const WatchNotice&)> sink;
    std::int64_t next;
    bool announces = false;  // that it begins at the present
  };
  struct Handle final : WatchHandle {
    explicit Handle(std::shared_ptr<State> kept) : state(std::move(kept)) {}
    std::shared_ptr<State> state;
  };

  template <class T>
  void answer(Instant deadline, Done<T> done, std::function<Result<T>()> at_store) {
    if (away_) {
      loop_.run_at(deadline, [done] { done(Error{Errc::unavailable, "the store is away"}); });
      return;
    }
    loop_.post([done, at_store] { done(at_store()); });
  }
  void post_deliveries() {
    loop_.post([this] {
      std::erase_if(watches_, [](const auto& weak) { return weak.expired(); });
      const std::vector<std::weak_ptr<State>> watches = watches_;
      for (const std::weak_ptr<State>& weak : watches) {
        if (const auto state = weak.lock()) deliver(*state);
      }
    });
  }
  void deliver(State& state) {
    if (std::exchange(state.announces, false)) {
      post_deliveries();
      return state.sink({.kind = WatchNotice::Kind::created, .revision = state.next - 1});
    }
    WatchNotice notice;
    notice.revision = model_.revision();
    notice.events = model_.events(state.watch, state.next, model_.revision());
    state.next = std::max(state.next, model_.revision() + 1);
    if (!notice.events.empty()) state.sink(notice);
  }

  std::atomic<bool> away_ = false;
  std::atomic<std::size_t> keys_read_ = 0;
  std::atomic<std::uint64_t> cluster_id_ = 0xa;
  std::atomic<Monitor*> monitor_ = nullptr;
  std::deque<Errc> failures_;
  int failing_revocations_ = 0;
  sim::ModelStore model_;
  sim::ModelStore backup_;
  std::vector<std::weak_ptr<State>> watches_;
  client::LoopExecutor loop_;
};

}  // namespace conclave::test
