#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "conclave/store/store.h"

#include "tests/sim/cluster/copied_cluster.h"

namespace conclave::sim {

// Lets the recipes run on one member of a CopiedCluster. Its watches deliver no events, so it suits
// only claims that need not wait.
class CopiedStore final : public Store {
 public:
  explicit CopiedStore(CopiedCluster& cluster) : cluster_(cluster) {}

  Executor& executor() override { return executor_; }
  void get(Get get, Instant deadline, Done<GetResult> done) override;
  void put(Put put, Instant deadline, Done<PutResult> done) override;
  void erase(Delete erase, Instant deadline, Done<DeleteResult> done) override;
  void txn(Txn txn, Instant deadline, Done<TxnResult> done) override;
  void compact(std::int64_t, bool, Instant, Done<std::int64_t>) override { ADD_FAILURE(); }
  void grant(Duration ttl, LeaseId id, Instant deadline, Done<Grant> done) override;
  void revoke(LeaseId id, Instant deadline, Done<void> done) override;
  void renew(LeaseId id, Instant deadline, Done<Renewal> done) override;
  void lease_info(LeaseId id, bool with_keys, Instant deadline, Done<LeaseInfo> done) override;
  void leases(Instant, Done<std::vector<LeaseId>>) override { ADD_FAILURE(); }
  std::unique_ptr<WatchHandle> watch(Watch watch, std::function<void(const WatchNotice&)>) override;

  // Tells all watches that their history is gone.
  void end_watches();

  raft::NodeId member = 1;
  Duration longest_delay = std::chrono::milliseconds(5);  // of a request, and of its answer
  bool refuses_listings = false;
  std::string stale_key;  // each listing has it, whatever its lease
  int listings = 0;
  bool has_unanswered_txn = false;

 private:
  using Sink = std::function<void(const WatchNotice&)>;

  template <class Response, class Request, class T, class Convert>
  void call(Request request, Instant deadline, Done<T> done, Convert convert);
  void poll(const bool& is_served, Instant deadline, std::function<void()> then);
  Duration delay() { return cluster_.world.between(Duration(1), longest_delay); }

  CopiedCluster& cluster_;
  SimExecutor executor_{cluster_.world, {}, 0};
  std::vector<std::weak_ptr<Sink>> watches_;
};

}  // namespace conclave::sim
