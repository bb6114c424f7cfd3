#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/api/rpc.pb.h"
#include "conclave/client/core/reconnecting_stream.h"
#include "conclave/store/store.h"

namespace conclave::client {

// Runs all watches of a client on one stream. When the stream is lost, the hub creates each watch
// again elsewhere, from the revision after the last one that the watch has delivered.
//
// In another cluster, or in a store that was restored from a backup, the revisions are not those
// that a watch has seen. A watch that went on there would miss events without notice, so the hub
// ends it as if its revisions had been compacted.
//
// The store may compact the revision of a quiet watch's last event. So the hub asks for the
// stream's progress from time to time, and resumes from there. It believes only servers that never
// report progress ahead of events: conclaved, and etcd from 3.4.31 and 3.5.13 on.
//
// Threads: the executor's tasks. Handles must not outlive the hub.
class WatchHub {
 public:
  WatchHub(Executor& executor, Endpoints& endpoints, Dialer& dialer, Caller& caller, Random& random,
           Duration dial_timeout);
  ~WatchHub();

  WatchHub(const WatchHub&) = delete;
  WatchHub& operator=(const WatchHub&) = delete;

  using Sink = std::function<void(const WatchNotice& notice)>;
  std::unique_ptr<WatchHandle> watch(Watch watch, Sink sink);

 private:
  using WatchId = std::int64_t;  // chosen by the hub, the same on every stream, never used twice
  class Handle;

  enum class Phase : std::uint8_t {
    waiting,   // there is no stream yet
    creating,  // the request has been sent
    standing,
  };
  struct Entry {
    Watch request;
    std::shared_ptr<Sink> sink;
    Phase phase = Phase::waiting;
    // The first revision that has not been delivered yet; 0: the watch begins with the next
    // revision, which only the server's answer will tell.
    std::int64_t next_revision = 0;
    bool announced = false;          // the `created` notice has been delivered
    std::uint64_t cluster_id = 0;    // of the cluster that has created it
    std::int64_t seen_revision = 0;  // the store has surely had this revision
    bool token_renewed = false;      // since a server last accepted the watch
    bool is_asked = false;           // it stood on this stream at a request for progress
    std::vector<Event> fragments;
  };

  void end(WatchId id);
  void stream_opened();
  void stream_dropped();
  void create_on_stream(WatchId id, const Entry& entry);
  void cancel_on_stream(WatchId id);
  void watch_for_silence();
  void schedule_progress();
  void ask_progress();
  void ask_version();
  void advance(Entry& entry, std::int64_t revision) const;

  void received(std::string_view bytes);
  void on_created(WatchId id, const etcdserverpb::WatchResponse& reply);
  void check_doubted();
  void check_denied(WatchId id);
  void count_keys(const Watch& watch, Caller::Done done);
  void checked(const std::map<WatchId, std::int64_t>& doubted, const Result<std::string>& bytes);
  void end_replaced(WatchId id, const ResponseHeader& header, const std::string& why);
  void on_events(WatchId id, etcdserverpb::WatchResponse& reply);
  void on_progress(WatchId id, const etcdserverpb::ResponseHeader& header);
  void on_canceled(WatchId id, const etcdserverpb::WatchResponse& reply);
  WatchId take_creating(WatchId named);
  void deliver(const Entry& entry, const WatchNotice& notice);
  void finish(WatchId id, const WatchNotice& notice);
  void fail_later(WatchId id, Error error);
  void fail_all(const Error& error);

  Executor* executor_;
  Endpoints* endpoints_;
  Caller* caller_;
  Duration silence_limit_;

  std::map<WatchId, Entry> entries_;
  WatchId next_id_ = 1;

  ReconnectingStream stream_;
  std::deque<WatchId> creating_;  // in the order of their requests; replies come in the same
  Executor::TimerId silence_timer_ = 0;
  Executor::TimerId progress_timer_ = 0;
  Instant progress_asked_at_{};
  // About the server of the present stream. nullopt: it has not told its version yet.
  std::shared_ptr<std::optional<bool>> trusts_progress_;
  // Watches that have seen a newer revision than the member that accepted them, each with that
  // revision. Either the member lags, or the store was replaced.
  std::map<WatchId, std::int64_t> doubted_;
  bool checking_ = false;

  // Posted tasks hold this weakly, and do nothing once the hub is destroyed.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::client
