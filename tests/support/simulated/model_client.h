#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/store/store.h"
#include "conclave/store/write_timeout.h"

#include "tests/support/simulated/model_store.h"
#include "tests/support/simulated/sim_world.h"

namespace conclave::sim {

// Faults of the network between a process and the store. Chances are in thousandths.
struct Weather {
  std::uint64_t request_lost = 0;
  std::uint64_t reply_lost = 0;
  std::uint64_t certainly_unsent = 0;  // a mutation that fails as Errc::unavailable
  std::uint64_t slow = 0;              // a message that takes up to `slow_max`
  std::uint64_t stray = 0;             // a mutation that the client has given up arrives up to 6 s
                                       // later
  std::uint64_t watch_fails = 0;       // per delivery
  Duration usual_max = std::chrono::milliseconds(5);
  Duration slow_max = std::chrono::seconds(3);
};

// What the clients of a server have sent and received.
struct ModelTraffic {
  int reads = 0;  // transactions without a write
  int writes = 0;
  int watches = 0;
  int notices = 0;  // with events
  int renewals = 0;
  int gets = 0;
};

// The identity of the server that has answered.
struct ModelIdentity {
  std::uint64_t cluster_id = 0;
  std::uint64_t incarnation = 0;  // grows by one with each restore
};

// The server side of the store. While it is away, it answers nothing and delivers no events. Leases
// expire up to a second late but never early, also while it is away.
class ModelServer {
 public:
  explicit ModelServer(World& world) : world_(world) {
    store_.on_change = [this](const std::vector<Event>& events) { changed(events); };
  }

  World& world() { return world_; }
  ModelStore& store() { return store_; }
  bool away() const { return world_.now() < away_until_; }
  void go_away(Duration length) { away_until_ = std::max(away_until_, world_.now() + length); }
  // Another cluster takes the place of this one, with the data of `backup`. Its leases begin anew.
  // `same_id`: its id is that of the former one, as when etcd's members are restored as they were.
  void restore(const ModelStore& backup, bool same_id = false);
  ModelIdentity identity() const { return identity_; }
  // The revision at which the current cluster started.
  std::int64_t restored_revision() const { return restored_revision_; }
  // Called after each revision.
  std::function<void(const std::vector<Event>&)> on_change;
  ModelTraffic traffic;
  // If set, a write waits for the sync that is under way, and then for its own.
  Duration sync_time{};
  // If set, each transaction with a write is refused so.
  std::optional<Error> refusal;
  // If set, it gets each transaction with a write in place of the store, and may pass it on.
  std::function<Result<TxnResult>(const Txn&)> on_write;
  // As etcd, so that crowded sessions merge their transactions.
  bool lacks_batches = false;
  // Without a revision, a session never looks for keys that have come back. That search also
  // removes the keys that a bug has left behind, so seeds.cc turns it off for some runs.
  static inline bool renewals_have_revision = true;

  // Calls `apply` when a write that arrives now is on disk.
  void after_sync(std::function<void()> apply);

  Result<Grant> grant(Duration ttl, LeaseId id);
  void subscribe(const std::shared_ptr<std::function<void()>>& on_revision);

 private:
  void changed(const std::vector<Event>& events);
  void tell_subscribers();
  void expire(LeaseId id);

  World& world_;
  ModelStore store_;
  Instant away_until_{};
  Instant last_sync_begins_{};
  ModelIdentity identity_{1, 1};
  std::int64_t restored_revision_ = 0;
  std::vector<std::weak_ptr<std::function<void()>>> subscribers_;
};

// The Store port of one process, connected to a ModelServer through a network with faults. It keeps
// the promises of store.h: it sends mutations at most once and distinguishes unavailable from
// unknown_outcome, retries reads, and delivers every watch event once and in order, with random
// delays. A request may arrive after its deadline.
class ModelClient final : public Store {
 public:
  ModelClient(ModelServer& server, SimExecutor& executor, Weather weather)
      : server_(server), executor_(executor), weather_(weather) {}

  void set_weather(Weather weather) { weather_ = weather; }
  // Blocks the network in both directions for `length`.
  void cut_off(Duration length) { cut_until_ = std::max(cut_until_, world().now() + length); }

  // The watches whose handles exist.
  std::int64_t watches() const { return watch_token_.use_count() - 1; }

  Executor& executor() override { return executor_; }
  // Only on a server with a sync_time.
  Duration write_timeout() const override { return write_timeout_.length(executor_.now()); }
  std::uint64_t cluster_id() const override { return heard_.cluster_id; }
  bool lacks_batches() const override { return server_.lacks_batches; }
  void get(Get get, Instant deadline, Done<GetResult> done) override;
  void put(Put put, Instant deadline, Done<PutResult> done) override;
  void erase(Delete erase, Instant deadline, Done<DeleteResult> done) override;
  void txn(Txn txn, Instant deadline, Done<TxnResult> done) override;
  void compact(std::int64_t revision, bool physical, Instant deadline,
               Done<std::int64_t> done) override;
  void grant(Duration ttl, LeaseId id, Instant deadline, Done<Grant> done) override;
  void revoke(LeaseId id, Instant deadline, Done<void> done) override;
  void renew(LeaseId id, Instant deadline, Done<Renewal> done) override;
  void lease_info(LeaseId id, bool with_keys, Instant deadline, Done<LeaseInfo> done) override;
  void leases(Instant deadline, Done<std::vector<LeaseId>> done) override;
  std::unique_ptr<WatchHandle> watch(Watch watch,
                                     std::function<void(const WatchNotice&)> sink) override;

 private:
  struct WatchState;

  World& world() { return server_.world(); }
  bool reachable() { return !server_.away() && world().now() >= cut_until_; }
  Duration delay();
  bool unlucky(std::uint64_t thousandths) { return world().chance(thousandths, 1000); }

  // Sends once. There is exactly one answer, by the deadline.
  template <class T>
  void mutate(Instant deadline, std::function<Result<T>()> at_server, Done<T> done);
  // Sends until there is an answer.
  template <class T>
  void ask(Instant deadline, std::function<Result<T>()> at_server, Done<T> done);
  void deliver(const std::shared_ptr<WatchState>& state);
  bool has_gone_back(WatchState& state);
  void schedule(const std::shared_ptr<WatchState>& state);

  ModelServer& server_;
  SimExecutor& executor_;
  Weather weather_;
  Instant cut_until_{};
  WriteTimeout write_timeout_;
  std::shared_ptr<bool> watch_token_ = std::make_shared<bool>();  // each handle has a copy
  ModelIdentity heard_;                                           // who answered last
  // By key and last revision: the store that a broken watch has read. Other requests may reach a
  // restored store before the watch is made again.
  std::multimap<std::pair<std::string, std::int64_t>, ModelIdentity> broken_watches_;
};

}  // namespace conclave::sim
