#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/api/errors.h"
#include "conclave/api/limits.h"
#include "conclave/api/watch_message.h"
#include "conclave/proxy/caches.h"
#include "conclave/proxy/shared_watches.h"

namespace conclave::proxy {

using StreamId = std::uint64_t;

struct StreamLimits {
  std::size_t watchers_per_stream_max = 100'000;
  // The size of a round: this many responses, or a little more than this many bytes.
  std::size_t round_responses = 1000;
  std::uint64_t round_bytes = 2 << 20;
  // Larger responses are cut into fragments for watchers that ask for them.
  std::uint64_t fragment_bytes = 1572864 + api::kWireOverheadBytes;
};

// The watch streams of clients. Requests of a stream are answered in their order, as the store does
// it: Go's client relies on the order to match answers with requests.
//
// A stream gets one round of responses at a time. The next one follows acknowledge(). Meanwhile
// events wait in the logs of the shared watches, so a client that does not read costs no memory.
//
// Threads: the executor's tasks. Unknown streams are ignored.
class WatchStreams final : private SharedWatches::Owner {
 public:
  class Clients {
   public:
    virtual ~Clients() = default;
    virtual void deliver(StreamId stream, api::WatchBatch batch) = 0;
    // The proxy has ended the stream.
    virtual void end(StreamId stream, api::Refusal reason) = 0;
  };

  WatchStreams(const Upstream& upstream, SharedWatches::CallerOf caller_of,
               const SharedLimits& shared, const StreamLimits& limits, Caches& caches,
               Clients& clients);
  ~WatchStreams() override;
  WatchStreams(const WatchStreams&) = delete;
  WatchStreams& operator=(const WatchStreams&) = delete;

  // All watchers of the stream are created under this token.
  void open(StreamId stream, std::string token);
  void close(StreamId stream);
  void create(StreamId stream, const etcdserverpb::WatchCreateRequest& request);
  void cancel(StreamId stream, std::int64_t watch_id);
  void request_progress(StreamId stream);
  void acknowledge(StreamId stream);
  // Call it once a second. Ends all streams if every member that can be reached is stalled, as such
  // a member does itself, so that the clients go elsewhere.
  void tick();
  // Whether the watches receive nothing because no member that can be reached has a leader.
  bool is_cut_off() const { return watches_.check_served() == api::Refusal::no_leader; }

  std::size_t watchers() const { return watcher_count_; }
  std::size_t store_watches() const { return watches_.size(); }

 private:
  struct Stream;
  struct ClientWatcher : Watcher {
    Stream* stream = nullptr;
    std::int64_t watch_id = 0;        // until the creation: as requested
    std::int64_t start_revision = 0;  // as requested; 0: none
    bool wants_progress = false;
    bool wants_fragments = false;
    std::optional<etcdserverpb::WatchResponse> created{};   // the store's answer
    std::optional<etcdserverpb::WatchResponse> canceled{};  // by the store
    bool is_announced = false;                              // the client was told of the creation
    bool is_ready = false;                                  // in Stream::ready
  };
  using WatcherPointer = std::unique_ptr<ClientWatcher>;
  struct Request {
    enum class Kind { create, cancel, progress };
    Kind kind;
    std::int64_t watch_id = 0;  // of the watcher to cancel
    WatcherPointer watcher{};   // of the watcher to create
  };
  struct Stream {
    StreamId id = 0;
    std::string token{};
    std::deque<Request> requests{};  // in order; the first one holds up the others
    int requests_taken = 0;          // not reported to the client's call yet
    std::map<std::int64_t, WatcherPointer> watchers{};
    std::int64_t next_watch_id = 0;
    std::size_t key_bytes_max = 0;            // of the watchers so far; bounds their memory
    std::deque<api::WatchMessage> answers{};  // are sent before events
    std::deque<ClientWatcher*> ready{};       // have events
    bool is_unacknowledged = false;
    bool is_active = false;  // in active_
    // A pending request for progress. It is answered when all watchers have received everything up
    // to a revision that the store has named after the request.
    bool wants_progress = false;
    std::uint64_t question = 0;
    std::size_t missing = 0;           // shared watches that have not answered
    std::int64_t revision = 0;         // the lowest in the answers
    std::int64_t former_revision = 0;  // `revision` of the previous question, if repeated
  };

  void on_created(Watcher& watcher, const etcdserverpb::ResponseHeader& header) override;
  void on_response(const etcdserverpb::WatchResponse& response) override;
  void on_events(Watcher& watcher) override;
  void on_progress(Watcher& watcher, const etcdserverpb::ResponseHeader& header) override;
  void on_end(Watcher& watcher, StoreWatch::End end,
              const etcdserverpb::WatchResponse& response) override;
  void on_answer(std::uint64_t question, const etcdserverpb::ResponseHeader& header) override;
  void on_settled() override;

  Stream* find(StreamId id);
  void activate(Stream& stream);
  void answer(Stream& stream, std::int64_t watch_id, etcdserverpb::WatchResponse response);
  void carry_out(Stream& stream);
  void finish_creation(Stream& stream, WatcherPointer watcher);
  void finish_cancellation(Stream& stream, std::int64_t watch_id);
  void tell_end(ClientWatcher& watcher);
  void forget(ClientWatcher& watcher);
  void ask_progress(Stream& stream);
  void answer_progress(Stream& stream, api::WatchBatch& batch);
  void collect(Stream& stream);
  bool take_events(ClientWatcher& watcher, api::WatchBatch& batch, std::uint64_t& bytes);

  const StreamLimits limits_;
  Caches& caches_;
  Clients& clients_;
  std::map<StreamId, Stream> streams_;
  std::size_t watcher_count_ = 0;
  std::vector<StreamId> active_;
  std::vector<StreamId> ending_;
  std::map<std::uint64_t, StreamId> questions_;
  std::uint64_t last_question_ = 0;
  SharedWatches watches_;  // last: it uses the others
};

}  // namespace conclave::proxy
