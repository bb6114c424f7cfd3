#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "conclave/api/errors.h"
#include "conclave/api/rpc.pb.h"
#include "conclave/client/core/caller.h"
#include "conclave/client/core/channel.h"
#include "conclave/client/core/retry_delays.h"
#include "conclave/proxy/upstream.h"
#include "conclave/store/timer.h"

namespace conclave::proxy {

// What a watch covers, and under which token. Watchers with the same scope can share a watch.
struct Scope {
  std::string token{};  // "": without a token
  std::string key{};
  std::string range_end{};
  bool prev_kv = false;
  bool starts_below_zero = false;  // the store refuses it with its own text

  friend auto operator<=>(const Scope&, const Scope&) = default;
};

// One watch at the store, on a stream of its own. If the stream breaks, it continues at another
// endpoint, after the last revision that it has delivered.
//
// It ends if the store refuses it, or has compacted revisions that it needs, or is no longer the
// same store: if another cluster answers, or the store was restored to an earlier revision. In the
// last case the watch would otherwise receive nothing until the store reaches its revision again.
//
// Threads: the executor's tasks.
class StoreWatch {
 public:
  enum class End {
    refused,     // or cancelled, if it had been created
    compacted,   // the next revision is gone; see `compact_revision`
    replaced,    // by another store; treat all revisions as compacted
    token_lost,  // the store no longer accepts the token of a created watch
  };

  // Each function may destroy the watch.
  class Owner {
   public:
    virtual ~Owner() = default;
    // Called first, and once, unless the store refuses the watch.
    virtual void on_created(const etcdserverpb::ResponseHeader& header) = 0;
    // Delivers whole revisions, once each and in order, without a watch id.
    virtual void on_events(const etcdserverpb::WatchResponse& response) = 0;
    // All events up to this revision have arrived. For an answer to request_progress(), that is
    // certain only with newer stores: some old releases of etcd send it ahead of events.
    virtual void on_progress(const etcdserverpb::ResponseHeader& header, bool is_answer) = 0;
    // Called last. `response` is what a client that watches at the store would get.
    virtual void on_end(End end, const etcdserverpb::WatchResponse& response) = 0;
  };

  // `start_revision` 0: starts after the revision of the creation. `caller` must use the token of
  // the scope.
  StoreWatch(const Upstream& upstream, client::Caller& caller, const Scope& scope,
             std::int64_t start_revision, Owner& owner);
  ~StoreWatch();
  StoreWatch(const StoreWatch&) = delete;
  StoreWatch& operator=(const StoreWatch&) = delete;

  // Caveat: the store may ignore the request while it is sending events.
  void request_progress();
  // Stops reading from the store, which then has to wait.
  void pause();
  void resume();

  // Fails if all members that can be reached keep refusing this watch: with `unhealthy` if
  // they are stalled, and `no_leader` if they have had none for longer than an election takes.
  api::Reply<void> check_served() const;

 private:
  void connect();
  void open();
  void reopen(bool endpoint_failed);
  void drop_stream();
  void received(std::string_view bytes);
  void closed(const CallStatus& status);
  void created(const etcdserverpb::WatchResponse& response);
  void canceled(const etcdserverpb::WatchResponse& response);
  void check_for_restore();
  void checked(const Result<std::string>& reply, std::int64_t seen_before);
  void end_replaced(const etcdserverpb::ResponseHeader& header, const std::string& why);

  const Upstream upstream_;
  client::Caller& caller_;
  const Scope scope_;
  Owner& owner_;

  std::int64_t next_revision_;  // 0: not known before the creation
  std::int64_t watch_id_ = 0;   // given by the store
  bool is_created_ = false;
  std::uint64_t cluster_id_ = 0;
  std::int64_t seen_revision_ = 0;  // the highest revision the store has reported
  bool is_checking_ = false;        // a request checks whether the store was restored

  std::unique_ptr<Stream> stream_;
  client::ConnectionId connection_;
  bool is_paused_ = false;
  bool connects_on_resume_ = false;
  client::Dialer::WaiterId connecting_ = 0;
  Timer silence_timer_;  // while a creation is not answered
  Timer reopen_timer_;
  Backoff backoff_ = client::kRequestBackoff;
  std::size_t failures_ = 0;  // in a row
  // Of those, the refusals by members that are stalled or have no leader.
  std::size_t refusals_ = 0;
  Instant first_refused_at_{};
  api::Refusal last_refusal_ = api::Refusal::no_leader;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::proxy
