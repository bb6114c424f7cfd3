#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/base/random.h"
#include "conclave/client/core/caller.h"
#include "conclave/client/core/client_monitor.h"
#include "conclave/client/core/dialer.h"
#include "conclave/client/core/endpoint_probe.h"
#include "conclave/client/core/endpoints.h"
#include "conclave/client/core/key_namespace.h"
#include "conclave/client/core/member_sync.h"
#include "conclave/client/core/renewer.h"
#include "conclave/client/core/watch_hub.h"
#include "conclave/store/store.h"

namespace conclave::client {

class ClusterCheck;

struct CoreOptions {
  std::vector<std::string> endpoints{};
  Duration dial_timeout = std::chrono::seconds(2);
  Credentials credentials{};
  std::uint64_t seed = 0;  // seeds the backoff jitter
  // Called for each request that the store has carried out. May be empty.
  std::function<void()> on_answer{};
  ClientMonitor::Listener on_event{};
  std::string key_namespace{};
  MemberSync::Options sync{};  // its interval is 0 for a client that learns no endpoints
  // Gets the given and the learned endpoints, at the start and after each change. May be empty.
  std::function<void(std::vector<std::string>)> on_endpoints{};
};

// Implements Store, and holds all of the client's logic. It has no thread, clock or socket of its
// own, but runs on an Executor and on channels.
//
// Threads: the executor's tasks; they also construct and destroy it. Destroying it ends its calls
// without a callback.
class StoreCore final : public Store {
 public:
  // Errors: invalid_argument: the endpoint that it names is malformed.
  static Result<std::unique_ptr<StoreCore>> open(Executor& executor, ChannelFactory& factory,
                                                 CoreOptions options);

  Executor& executor() override { return *executor_; }
  std::uint64_t cluster_id() const override { return endpoints_ ? endpoints_->cluster_id() : 0; }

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
  Monitor* monitor() override { return &monitor_; }
  Duration write_timeout() const override {
    return caller_ ? caller_->write_timeout() : Duration::zero();
  }
  std::string_view key_namespace() const override {
    return namespace_ ? std::string_view(namespace_->prefix()) : std::string_view();
  }
  bool lacks_batches() const override {
    return endpoints_ && endpoints_->channel(endpoints_->current()).lacks_batches();
  }
  // As Client::set_endpoints(). Returns whether the given endpoints have changed.
  Result<bool> set_endpoints(const std::vector<std::string>& names);
  // Acquisitions pass through `check` until the next call. It may be null.
  void set_cluster_check(ClusterCheck* check) { cluster_check_ = check; }
  // From any thread.
  ClientCounters counters() const { return monitor_.counters(); }

  // Ends all calls and connections, as the destructor does. Only executor(), monitor(),
  // key_namespace() and counters() may be called later.
  void close();

  void note_answer(std::uint64_t cluster_id, CallKind kind = CallKind::read);

  // For RawClient, which sends whole wire messages.
  Caller& caller() { return *caller_; }
  Endpoints& endpoints() { return *endpoints_; }
  Dialer& dialer() { return *dialer_; }

 private:
  StoreCore(Executor& executor, std::unique_ptr<NamespaceChannels> channels,
            std::unique_ptr<Endpoints> endpoints, CoreOptions options);
  void start_with_given_endpoints();
  void endpoints_changed();
  void send_txn(Txn txn, Instant deadline, Done<TxnResult> done);

  Executor* executor_;
  Random random_;
  std::function<void()> on_answer_;
  std::function<void(std::vector<std::string>)> on_endpoints_;
  MemberSync::Options sync_options_;
  ClientMonitor monitor_;
  std::unique_ptr<NamespaceChannels> namespace_;  // null: there is none
  std::unique_ptr<Endpoints> endpoints_;
  // Empty after close().
  std::unique_ptr<Dialer> dialer_;
  std::unique_ptr<Caller> caller_;
  std::unique_ptr<Renewer> renewer_;
  std::unique_ptr<WatchHub> watches_;
  std::unique_ptr<EndpointProbe> probe_;
  std::unique_ptr<MemberSync> sync_;  // may be null
  ClusterCheck* cluster_check_ = nullptr;
};

}  // namespace conclave::client
