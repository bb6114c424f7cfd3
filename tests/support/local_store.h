#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "conclave/client/grpc/loop.h"
#include "conclave/store/store.h"

#include "tests/support/simulated/model_store.h"

namespace conclave::test {

// A Store inside this process, in real time and without a network, for tests of blocking calls.
// Leases do not expire by themselves; tests revoke them.
class LocalStore final : public Store {
 public:
  LocalStore();
  ~LocalStore() override;

  // While the store is away, requests get no answer until their deadline, and are not carried out.
  void set_away(bool away) { away_ = away; }

  // From the next request on.
  void set_full(bool full);
  // The next transactions are not carried out, and end with these errors in turn.
  void fail_transactions(std::deque<Errc> codes);
  // The next `count` revocations are not carried out, and end with `unavailable`.
  void fail_revocations(int count);
  void back_up();
  // Returns to the keys, the leases and the revision of back_up(), and keeps the cluster id.
  void restore();
  // Ends the lease and deletes its keys, as its expiry would, before the next request.
  void expire(LeaseId lease);
  // How many keys the answers to get() have had.
  std::size_t keys_read() const { return keys_read_; }
  // How many bytes of keys and values the reads of transactions have fetched.
  std::size_t bytes_fetched() const { return bytes_fetched_; }

  // Changes the cluster id, as if another cluster with the same data had taken the store's place.
  void set_cluster_id(std::uint64_t id) { cluster_id_ = id; }

  // Call this before the first session opens. The monitor must outlive the store.
  void set_monitor(Monitor& monitor) { monitor_ = &monitor; }

  Monitor* monitor() override { return monitor_; }
  Executor& executor() override { return loop_; }
  std::uint64_t cluster_id() const override { return cluster_id_; }

  void get(Get get, Instant deadline, Done<GetResult> done) override;
  void txn(Txn txn, Instant deadline, Done<TxnResult> done) override;
  void put(Put put, Instant deadline, Done<PutResult> done) override;
  void erase(Delete erase, Instant deadline, Done<DeleteResult> done) override;
  void compact(std::int64_t revision, bool, Instant deadline, Done<std::int64_t> done) override;
  void grant(Duration ttl, LeaseId id, Instant deadline, Done<Grant> done) override;
  void revoke(LeaseId id, Instant deadline, Done<void> done) override;
  void renew(LeaseId id, Instant deadline, Done<Renewal> done) override;
  void lease_info(LeaseId, bool, Instant deadline, Done<LeaseInfo> done) override;
  void leases(Instant deadline, Done<std::vector<LeaseId>> done) override;
  std::unique_ptr<WatchHandle> watch(Watch watch,
                                     std::function<void(const WatchNotice&)> sink) override;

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
  void answer(Instant deadline, Done<T> done, std::function<Result<T>()> at_store);
  void post_deliveries();
  void deliver(State& state);

  std::atomic<bool> away_ = false;
  std::atomic<std::size_t> keys_read_ = 0;
  std::atomic<std::size_t> bytes_fetched_ = 0;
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
