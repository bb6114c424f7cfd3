#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "conclave/api/watch_message.h"
#include "conclave/base/clock.h"
#include "conclave/mvcc/watch_hub.h"
#include "conclave/watch/history_throttle.h"
#include "conclave/watch/long_revisions.h"
#include "conclave/watch/response_cache.h"
#include "conclave/watch/response_header.h"

namespace conclave::watch {

using StreamId = std::uint64_t;
inline constexpr std::int64_t kNoWatchId = -1;  // for responses about the whole stream
// The budget of one Streams::collect(), which keeps it from delaying writes.
inline constexpr std::uint64_t kBytesPerCollect = 4 << 20;

struct Delivery {
  StreamId stream;
  api::WatchBatch batch;
};

// The user of a watch stream. cancel_if() passes it to the owner, which checks the user's rights
// again.
struct Reader {
  std::string user;
  std::uint64_t revision = 0;
};

struct Limits {
  // Only streams with a watcher count, so a client without the right to watch takes none.
  std::size_t streams_max = 100'000;
  std::size_t watchers_per_stream_max = 100'000;
  // The limit for the keys and range ends of all watchers of this member together.
  std::uint64_t key_bytes_max = 256 << 20;
  // The size of a round: this many responses, or a little more than this many bytes. The more
  // streams there are, the fewer bytes each gets, so that all rounds together stay within a limit.
  std::size_t round_responses = 1000;
  std::uint64_t round_bytes = 2 << 20;
  std::uint64_t round_bytes_min = 64 << 10;
  std::uint64_t bytes_of_all_rounds = 256 << 20;
  // Larger responses are cut into fragments for watchers that ask for them.
  std::uint64_t fragment_bytes = 1572864;
  // A protobuf message of 2 GiB cannot be encoded. If one revision would make a longer response
  // than this, the watcher is cancelled, unless it asked for fragments.
  std::uint64_t response_bytes_max = (std::uint64_t{2} << 30) - (1 << 20);
  // The most that one revision may make for a watcher, also in fragments: it is all in memory.
  std::uint64_t revision_bytes_max = 256 << 20;
};

// The watch streams of one member: which watchers each has, which of them may be sent something
// now, and the encoded responses. mvcc::WatchHub decides which events a watcher gets; this class
// decides when.
//
// A stream gets one round at a time: for each of its watchers that has events, a response with all
// of them. The next round begins when acknowledge() says that the last one is written. Meanwhile
// the stream takes nothing from the hub, whose watchers later catch up from the store. So a client
// that has stopped reading costs a limited amount of memory, and a slow one gets fewer and larger
// responses. One collect() returns a limited number of bytes for all streams together, and reads
// history from the storage only for a part of the time, so that writes are carried out in between,
// however many watchers catch up at once.
//
// Requests beyond the limits are refused as etcd refuses them: the watcher is created and cancelled
// at once, with the reason.
//
// Not thread-safe; only for the thread that drives the replica. Unknown stream ids are ignored,
// since a stream may be closed while its last calls are on their way.
class Streams {
 public:
  Streams(const mvcc::Store& store, Limits limits);

  // The time without an event after which a watcher that asked for it gets a progress notification.
  // Ten minutes unless set.
  void set_progress_interval(Duration interval) { progress_interval_ = interval; }

  // `room`: where the responses for long revisions grow while they are made; may be null.
  void open(StreamId stream, std::shared_ptr<api::ResponseRoom> room = nullptr);
  // Many watchers are removed in steps, by the next calls of collect().
  void close(StreamId stream);
  // WatchBatch::requests_taken counts each create() or refuse(), cancel() and request_progress().
  void create(StreamId stream, etcdserverpb::WatchCreateRequest request, Reader reader = {});
  // Called instead of create(): refuses the watcher for this reason.
  void refuse(StreamId stream, std::string_view reason);
  void cancel(StreamId stream, std::int64_t watch_id);
  void request_progress(StreamId stream);
  // Call it when the messages of all deliveries to this stream are written.
  void acknowledge(StreamId stream);

  // Cancels the watchers for which the function returns a reason; an empty text means none. The
  // function gets the user whom create() named last for the stream.
  using ReasonToCancel = std::function<std::string(const Reader&, const mvcc::WatchSpec&)>;
  void cancel_if(const ReasonToCancel& reason_to_cancel);

  void notify(const mvcc::SharedEvents& events) { hub_.notify(events); }
  void store_replaced() { hub_.store_replaced(); }
  // Sends the periodic progress notifications that are due.
  void tick(Instant now);

  // Adds the deliveries that may be sent now to `out`, in order, one for each stream. Afterwards
  // has_more() and next_deadline() tell when to call it again.
  void collect(const HeaderBase& header, Instant now, std::vector<Delivery>& out);

  // Some streams had no turn: call collect() again soon.
  bool has_more() const { return !active_.empty() || !closing_.empty() || hub_.is_routing(); }
  // The time at which history may be read again, if a stream waits for that.
  std::optional<Instant> next_deadline() const {
    return held_.empty() ? std::nullopt : std::optional(throttle_.next_read_at());
  }

  std::size_t watcher_count() const { return hub_.size(); }

 private:
  struct Watcher {
    StreamId stream = 0;
    std::int64_t watch_id = 0;
    Instant last_sent{};     // time of the last tick before a response was sent
    Instant progress_due{};  // the time in this watcher's entry in progress_due_
    std::uint64_t key_bytes = 0;
  };
  // A response that is not sent yet. If `body` is null, its header is completed when it is sent.
  struct Answer {
    std::int64_t watch_id;
    etcdserverpb::WatchResponse response;
    std::shared_ptr<const std::string> body;
  };
  struct Stream {
    std::unique_ptr<const Reader> reader;  // null: authentication is off
    std::uint64_t watchers_bytes = 0;
    bool active = false;  // in active_
    bool held = false;    // in held_, perhaps also in active_
    bool unacknowledged = false;
    int requests_taken = 0;  // not reported yet
    std::int64_t next_watch_id = 0;
    std::map<std::int64_t, mvcc::WatcherId> watchers;  // by watch id
    // Answers to requests, progress notifications, and fragments for which the last round had no
    // room. They are sent first, in order.
    std::deque<Answer> answers;
    std::deque<mvcc::WatcherId> ready;  // all watchers that have events, and some cancelled ones
    std::vector<mvcc::WatcherId> roomless;  // have events, but wait for memory until the next tick
    std::shared_ptr<api::ResponseRoom> room;
    bool progress_wanted = false;
    // The stream answers no progress request while this set is not empty. It holds (start revision,
    // watch id) of watchers that start in the future, and (kNever, watch id) of those that a
    // compaction has cancelled.
    std::set<std::pair<std::int64_t, std::int64_t>> not_begun;
  };
  // The round of a stream while it is being composed.
  struct Round {
    Stream& stream;
    Delivery delivery;
    std::uint64_t bytes_max;
    std::uint64_t bytes = 0;
    std::vector<mvcc::WatcherId> held{};  // have to wait until history may be read
  };

  void activate(StreamId id, Stream& stream);
  Stream* take_request(StreamId id);
  void end_watcher(Stream& stream, std::int64_t watch_id, std::string reason);
  Result<void, std::string_view> check_creation(const Stream& stream, std::int64_t watch_id,
                                                const etcdserverpb::WatchCreateRequest& request,
                                                const mvcc::WatchSpec& spec) const;
  void answer(Stream& stream, std::int64_t watch_id, etcdserverpb::WatchResponse response);
  void answer_refused(Stream& stream, std::string_view reason);
  void remove(Stream& stream, std::int64_t watch_id);
  void set_progress_due(mvcc::WatcherId id, Watcher& watcher, Instant due);
  bool send_progress(mvcc::WatcherId id, const Watcher& watcher);
  void answer_progress_request(Round& round);
  std::uint64_t round_bytes() const;
  void limit_pending();
  bool remove_watchers(StreamId id);
  void go_on_closing();
  static std::uint64_t held_bytes(const Stream& stream);

  void collect_stream(StreamId id, Stream& stream, std::vector<Delivery>& out);
  bool is_full(const Round& round) const;
  void send(Round& round, api::WatchMessage message);
  void take(Round& round);
  bool take_long(Round& round, mvcc::WatcherId id, std::int64_t revision);
  void wake_postponed();
  void let_held_go_on();
  bool hold_back(Round& round);
  std::size_t send_pieces(Round& round, std::int64_t watch_id, const mvcc::WatchSpec& spec,
                          const mvcc::WatchDelivery& taken);
  std::size_t gather(const mvcc::WatchDelivery& taken, std::size_t begin,
                     const mvcc::WatchSpec& spec, std::uint64_t bytes_wanted,
                     mvcc::EncodedEvents& events) const;
  void send_fragments(Round& round, std::int64_t watch_id, std::int64_t revision,
                      const mvcc::EncodedEvents& events);
  api::WatchMessage encode(std::int64_t watch_id, etcdserverpb::WatchResponse& response,
                           std::int64_t revision, std::string_view events = {}) const;

  const mvcc::Store& store_;
  const Limits limits_;
  Duration progress_interval_ = std::chrono::minutes(10);
  mvcc::WatchHub hub_;
  LongRevisions long_revisions_{store_, limits_.fragment_bytes};
  mvcc::WatcherId next_watcher_ = 1;
  std::unordered_map<StreamId, Stream> streams_;
  std::size_t watching_streams_ = 0;  // that have a watcher
  std::uint64_t key_bytes_ = 0;       // of all watchers
  std::unordered_map<mvcc::WatcherId, Watcher> watchers_;
  // The times at which periodic progress notifications are due.
  std::set<std::pair<Instant, mvcc::WatcherId>> progress_due_;
  Instant now_{};                  // of the last tick
  std::deque<StreamId> active_;    // may have something to send
  std::deque<StreamId> closing_;   // closed, but some of their watchers are left
  std::size_t removed_ = 0;        // watchers of closed streams, since the last collect()
  std::deque<StreamId> held_;      // wait until history may be read
  std::set<StreamId> postponed_;   // go on after the next tick
  Instant collecting_at_{};        // of this collect()
  HeaderBase header_;              // of this collect()
  std::uint64_t spent_bytes_ = 0;  // of this collect()
  HistoryThrottle throttle_;
  ResponseCache cache_;
};

}  // namespace conclave::watch
