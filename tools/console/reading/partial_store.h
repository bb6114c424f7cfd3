#pragma once

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "conclave/store/store.h"

namespace conclave::console {

// A base class for the stores that the console puts between the recipes and the real store. It
// refuses every call, so only the calls that a subclass explicitly overrides can get through.
class PartialStore : public Store {
 public:
  explicit PartialStore(Executor& executor) : executor_(executor) {}

  Executor& executor() override { return executor_; }
  void get(Get, Instant, Done<GetResult> done) override { refuse(std::move(done)); }
  void put(Put, Instant, Done<PutResult> done) override { refuse(std::move(done)); }
  void erase(Delete, Instant, Done<DeleteResult> done) override { refuse(std::move(done)); }
  void txn(Txn, Instant, Done<TxnResult> done) override { refuse(std::move(done)); }
  void compact(std::int64_t, bool, Instant, Done<std::int64_t> done) override {
    refuse(std::move(done));
  }
  void grant(Duration, LeaseId, Instant, Done<Grant> done) override { refuse(std::move(done)); }
  void revoke(LeaseId, Instant, Done<void> done) override { refuse(std::move(done)); }
  void renew(LeaseId, Instant, Done<Renewal> done) override { refuse(std::move(done)); }
  void lease_info(LeaseId, bool, Instant, Done<LeaseInfo> done) override {
    refuse(std::move(done));
  }
  void leases(Instant, Done<std::vector<LeaseId>> done) override { refuse(std::move(done)); }
  std::unique_ptr<WatchHandle> watch(Watch, std::function<void(const WatchNotice&)> sink) override {
    executor_.post([sink = std::move(sink)] {
      sink({.kind = WatchNotice::Kind::failed, .error = refusal()});
    });
    return std::make_unique<WatchHandle>();
  }

 protected:
  template <class Callback>
  void refuse(Callback done) {
    executor_.post([done = std::move(done)] { done(refusal()); });
  }

 private:
  static Error refusal() { return {Errc::refused, "the console does not make this call"}; }

  Executor& executor_;
};

}  // namespace conclave::console
