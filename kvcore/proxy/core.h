#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "conclave/api/calls.h"
#include "conclave/api/outcome.h"
#include "conclave/base/metrics.h"
#include "conclave/proxy/caches.h"
#include "conclave/proxy/paged_lists.h"
#include "conclave/proxy/snapshot_stream.h"
#include "conclave/proxy/store_monitor.h"
#include "conclave/proxy/token_clients.h"
#include "conclave/proxy/waiting_call.h"
#include "conclave/proxy/watch_streams.h"
#include "conclave/store/timer.h"

namespace conclave::proxy {

struct CoreOptions {
  std::vector<std::string> endpoints{};
  std::uint64_t seed = 0;   // for backoff jitter
  std::string secret{};     // per-process key for hashing cached passwords
  Duration read_age_max{};  // of answers to serializable reads; 0: no cache
  SharedLimits shared{};
  StreamLimits streams{};
  // Called with false when the store has been out of reach for 3 s, and with true when it can be
  // reached again.
  std::function<void(bool has_store)> on_store{};
  // Called once a second with WatchStreams::is_cut_off().
  std::function<void(bool is_cut_off)> on_tick{};
  // If set, the core asks the store once a second whether authentication is on.
  std::function<void(bool is_on)> on_login{};
};

// Makes all decisions of a proxy. Pure: it runs on an Executor and on channels, and has no thread,
// clock or socket of its own.
//
// Threads: use it only in the executor's tasks, also to construct and destroy it.
class Core {
 public:
  using Done = std::function<void(api::Outcome)>;

  // Errors: invalid_argument if an endpoint is malformed; the message says which.
  static Result<std::unique_ptr<Core>> open(Executor& executor, ChannelFactory& factory,
                                            const CoreOptions& options,
                                            WatchStreams::Clients& clients);
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  // As RequestHandler::submit(), submit_in() and abandon().
  void submit(const api::AnyCall& call, Done done);
  void submit_in(api::ResponseRoom& room, const api::AnyCall& call, Done done);
  void abandon(const google::protobuf::Message* response);
  // Answers all calls that are left. Do not submit further calls afterwards.
  void stop();
  // Returns the snapshot that an api::SnapshotRightCall with these credentials has opened; null if
  // there is none.
  std::unique_ptr<SnapshotStream> take_snapshot(const api::Credentials* credentials);

  WatchStreams& watches() { return watches_; }
  void write_metrics(MetricsText& text) const;

 private:
  using CallId = std::uint64_t;
  struct Unary;
  struct Pending {
    Done done;
    const google::protobuf::Message* response;
    std::shared_ptr<TokenClient> token_client;
    std::unique_ptr<WaitingCall> waiting{};
    std::string reply{};              // of `waiting`, until its status has come
    client::Caller::CallId sent = 0;  // 0: other clients may wait for the same answer
  };

  Core(Executor& executor, std::unique_ptr<client::Endpoints> endpoints, const CoreOptions& options,
       WatchStreams::Clients& clients);

  CallId keep(const google::protobuf::Message* response, std::shared_ptr<TokenClient> token_client,
              Done done);
  void finish(CallId id, const api::Outcome& outcome);
  void abandon_call(const google::protobuf::Message* response);
  bool is_pending(CallId id) const { return pending_.contains(id); }
  // Forgets the login with this token if the outcome says that the store has rejected the token.
  void judge_token(const std::string& token, const api::Outcome& outcome);

  using Answered = std::function<void(const Result<std::string>& reply, const CallStatus& last)>;
  client::Caller::CallId send(const char* method, const google::protobuf::Message& request,
                              CallKind kind, TokenClient& token_client, Answered answered);
  void pass_on(const Unary& call, Done done);
  void wait(const Unary& call, Done done);
  void read(const api::RangeCall& call, Done done);
  void log_in(const api::AuthenticateCall& call, Done done);
  void log_in_at_store(const std::string& key, const etcdserverpb::AuthenticateRequest& request);
  void choose_token(const std::string& key, const std::string& fresh);
  void end_login(const std::string& key, const api::Outcome& outcome, const std::string& token);
  void open_snapshot(const api::SnapshotRightCall& call, Done done);
  void renew(const api::LeaseKeepAliveCall& call, Done done);
  void tick();
  void ask_for_login();
  void refuse_waiting_calls();

  Random random_;
  std::unique_ptr<client::Endpoints> endpoints_;
  client::Dialer dialer_;
  const Upstream upstream_;
  Caches caches_;
  TokenClients token_clients_{upstream_};
  std::unordered_map<CallId, Pending> pending_;
  std::unordered_map<const google::protobuf::Message*, CallId> by_response_;
  CallId last_call_ = 0;
  std::uint64_t calls_ = 0;     // calls passed on to the store
  std::uint64_t renewals_ = 0;  // renewals passed on to the store
  const std::function<void(bool)> on_tick_;
  const std::function<void(bool)> on_login_;
  StoreMonitor store_;
  Timer tick_timer_;
  struct Snapshot {
    const api::Credentials* credentials;
    std::unique_ptr<SnapshotStream> stream;
    Instant begun;
  };
  std::map<CallId, Snapshot> snapshots_;  // until take_snapshot() takes them
  WatchStreams watches_;
  PagedLists lists_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::proxy
