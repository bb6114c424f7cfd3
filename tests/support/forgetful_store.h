#pragma once

#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "conclave/base/check.h"
#include "conclave/session/await.h"
#include "conclave/session/store_calls.h"
#include "conclave/store/store.h"

namespace conclave::test {

// Forwards requests to another store, and can drop the responses to transactions, or delay one.
class ForgetfulStore final : public Store {
 public:
  explicit ForgetfulStore(Store& store) : ForgetfulStore(store, store.executor()) {}
  // `executor` must run its tasks on that of `store`.
  ForgetfulStore(Store& store, Executor& executor) : store_(store), executor_(executor) {}
  // Waits for the tasks that recipes have left on the executor; they still use this store.
  ~ForgetfulStore() override {
    CONCLAVE_CHECK(session::await<Result<void>>(executor(), [](auto set) { set(Result<void>()); }),
                   "a ForgetfulStore is destroyed in a forked child");
  }

  // Loses the answers to the next `count` transactions that put or delete a key with this prefix.
  void lose_answers(std::string prefix, int count = 1) {
    const std::lock_guard lock(mutex_);
    prefix_ = std::move(prefix);
    left_ = count;
    delays_ = false;
  }
  // The next such transaction ends with unknown_outcome, and arrives only at deliver_delayed().
  void delay_next(std::string prefix) {
    lose_answers(std::move(prefix));
    delays_ = true;
  }
  void deliver_delayed() {
    static_cast<void>(session::commit(store_, std::exchange(delayed_, std::nullopt).value()));
  }
  int writes_sent() const { return writes_sent_; }

  Executor& executor() override { return executor_; }
  // Only changes what key_namespace() says. The keys stay where they are.
  void claim_namespace(std::string name) { key_namespace_ = std::move(name); }
  std::string_view key_namespace() const override { return key_namespace_; }
  std::uint64_t cluster_id() const override { return store_.cluster_id(); }
  void txn(Txn txn, Instant deadline, Done<TxnResult> done) override {
    if (!is_read_only(txn)) ++writes_sent_;
    if (loses(txn)) {
      if (delays_) delayed_ = std::exchange(txn, {});
      done = [done = std::move(done)](const Result<TxnResult>&) {
        done(Error{Errc::unknown_outcome, "the answer was lost"});
      };
    }
    store_.txn(std::move(txn), deadline, std::move(done));
  }
  void get(Get get, Instant deadline, Done<GetResult> done) override {
    store_.get(std::move(get), deadline, std::move(done));
  }
  void put(Put put, Instant deadline, Done<PutResult> done) override {
    store_.put(std::move(put), deadline, std::move(done));
  }
  void erase(Delete erase, Instant deadline, Done<DeleteResult> done) override {
    store_.erase(std::move(erase), deadline, std::move(done));
  }
  void compact(std::int64_t revision, bool physical, Instant deadline,
               Done<std::int64_t> done) override {
    store_.compact(revision, physical, deadline, std::move(done));
  }
  void grant(Duration ttl, LeaseId id, Instant deadline, Done<Grant> done) override {
    store_.grant(ttl, id, deadline, std::move(done));
  }
  void revoke(LeaseId id, Instant deadline, Done<void> done) override {
    store_.revoke(id, deadline, std::move(done));
  }
  void renew(LeaseId id, Instant deadline, Done<Renewal> done) override {
    store_.renew(id, deadline, std::move(done));
  }
  void lease_info(LeaseId id, bool with_keys, Instant deadline, Done<LeaseInfo> done) override {
    store_.lease_info(id, with_keys, deadline, std::move(done));
  }
  void leases(Instant deadline, Done<std::vector<LeaseId>> done) override {
    store_.leases(deadline, std::move(done));
  }
  std::unique_ptr<WatchHandle> watch(Watch watch,
                                     std::function<void(const WatchNotice&)> sink) override {
    return store_.watch(std::move(watch), std::move(sink));
  }

 private:
  static bool writes(const Txn& txn, const std::string& prefix) {
    return std::ranges::any_of(txn.success, [&](const Op& op) {
      if (const Txn* nested = std::get_if<Txn>(&op)) return writes(*nested, prefix);
      if (const Put* put = std::get_if<Put>(&op)) return put->key.starts_with(prefix);
      const Delete* erase = std::get_if<Delete>(&op);
      return erase != nullptr && erase->key.starts_with(prefix);
    });
  }
  bool loses(const Txn& txn) {
    const std::lock_guard lock(mutex_);
    if (left_ == 0 || !writes(txn, prefix_)) return false;
    --left_;
    return true;
  }

  Store& store_;
  Executor& executor_;
  std::string key_namespace_;
  std::atomic<int> writes_sent_ = 0;
  std::atomic<bool> delays_ = false;
  std::optional<Txn> delayed_;
  std::mutex mutex_;
  std::string prefix_;  // under mutex_, like left_
  int left_ = 0;
};

}  // namespace conclave::test
