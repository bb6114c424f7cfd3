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
#include "conclave/store/timer.h"

namespace conclave::client {

// Whether the answer to a watch's creation has a header that `etcd grpc-proxy` has made up. The
// proxy does that for a watch that joins one which it already has. Such a header names no cluster,
// and its revision merely repeats the request's start revision.
bool is_made_up_header(const etcdserverpb::ResponseHeader& header, std::int64_t start_revision);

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
// conclaved and etcd use the watch ids that the hub proposes, so the hub sends them all creations
// at once. `etcd grpc-proxy` numbers the watches itself, and answers creations in any order. With
// such a server, an answer can be matched to its request only if one creation is open at a time.
// The first watch that a server accepts on a stream shows which kind of server it is.
//
// Invariant: a watch is created at most once on each stream, and a new stream inherits no open
// creation. Otherwise the hub would match answers to the wrong watches.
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
  // Whether the watches would resume at a recent revision. An old one may have been compacted.
  bool can_move() const;
  // Makes can_move() true within two round trips, if the server reports its progress.
  void prepare_move();
  void move_to_current_endpoint() { stream_.move_to_current_endpoint(); }
  // If the stream's endpoint has left the rotation, the watches leave that endpoint.
  void endpoints_changed();

 private:
  using WatchId = std::int64_t;  // chosen by the hub, the same on every stream, never used twice
  class Handle;

  // A server that numbers watches itself counts from 0. The hub's ids begin far above that, so that
  // an id in an answer cannot be one of them by chance.
  static constexpr WatchId kFirstId = WatchId{1} << 32;

  // Who chooses the ids that the present stream's answers carry.
  enum class Numbering : std::uint8_t { unknown, by_hub, by_server };

  enum class Phase : std::uint8_t {
    waiting,   // there is no stream yet
    creating,  // the request has been sent, or is in unsent_
    standing,
  };
  struct Entry {
    Watch request;
    std::shared_ptr<Sink> sink;
    Phase phase = Phase::waiting;
    std::int64_t server_id = 0;  // while it stands: its id in the server's answers
    // The first revision that has not been delivered yet; 0: the watch begins with the next
    // revision, which only the server's answer will tell.
    std::int64_t next_revision = 0;
    bool announced = false;          // the `created` notice has been delivered
    std::uint64_t cluster_id = 0;    // of the cluster that has created it
    std::int64_t seen_revision = 0;  // the store has surely had this revision
    bool token_renewed = false;      // since a server last accepted the watch
    bool is_asked = false;           // it stood on this stream at a request for progress
    std::vector<Event> fragments;
    // When its creation, as the only open one, last got no answer. An answer resets both fields.
    std::optional<Instant> unanswered_at;
    int times_passed_over = 0;  // unanswered by a server that had accepted other watches
  };

  void end(WatchId id);
  void stream_opened();
  void stream_dropped();
  void create_on_stream(WatchId id);
  void send_creations();
  void cancel_on_stream(std::int64_t server_id);
  void watch_for_silence();
  void on_silence();
  void schedule_progress();
  void ask_progress();
  void ask_version();
  void on_stream_progress(std::int64_t revision);
  bool is_left_behind() const;
  void advance(Entry& entry, std::int64_t revision) const;

  void received(std::string_view bytes);
  bool is_repeated_acceptance(const etcdserverpb::WatchResponse& reply) const;
  void learn_numbering(etcdserverpb::WatchResponse answer);
  void dispatch(etcdserverpb::WatchResponse& reply);
  void on_created(WatchId id, const etcdserverpb::WatchResponse& reply);
  void check_doubted();
  void check_denied(WatchId id);
  void count_keys(const Watch& watch, Caller::Done done);
  void checked(const std::map<WatchId, std::int64_t>& doubted, const Result<std::string>& bytes);
  void end_in_other_cluster(WatchId id, const ResponseHeader& header);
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
  WatchId next_id_ = kFirstId;

  ReconnectingStream stream_;
  std::deque<WatchId> creating_;  // in the order of their requests; replies come in the same
  std::deque<WatchId> unsent_;    // creations that wait until creating_ is empty
  Numbering numbering_ = Numbering::unknown;
  // Whether the last server that accepted a watch has numbered it itself. A new stream assumes the
  // same until its own server has accepted a watch.
  bool creates_one_at_a_time_ = false;
  // Answers to creations that came while numbering_ was unknown, and are not handled yet.
  std::vector<etcdserverpb::WatchResponse> early_answers_;
  std::map<std::int64_t, WatchId> by_server_id_;  // filled only with Numbering::by_server
  Timer silence_timer_;
  Timer progress_timer_;
  bool is_leaving_ = false;  // the stream's endpoint was removed, and progress_timer_ ends the stay
  Instant progress_asked_at_{};
  Instant caught_up_at_{};  // when the stream opened, or last reported its progress
  // About the server of the present stream. nullopt: it has not told its version yet.
  std::shared_ptr<std::optional<bool>> trusts_progress_;
  // Watches whose store may have been replaced, each with the newest revision that it has seen. The
  // server that accepted such a watch has reported an older revision, or has made up its header.
  std::map<WatchId, std::int64_t> doubted_;
  bool checking_ = false;

  // Posted tasks hold this weakly, and do nothing once the hub is destroyed.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::client
