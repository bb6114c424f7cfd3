// Passes the calls for watch streams and snapshots to the core.
#include <mutex>
#include <optional>
#include <utility>

#include "conclave/node/core_thread.h"
#include "conclave/node/snapshot_seal.h"

namespace conclave::server {

// Posts each call to the core as an event. Once the core is closed, the calls do nothing.
class CoreThread::Stream final : public WatchStream {
 public:
  Stream(CoreThread& core, watch::StreamId id, std::shared_ptr<WatchSink> sink)
      : core_(core), id_(id), sink_(std::move(sink)) {}
  ~Stream() override {
    core_.post([&core = core_, id = id_] {
      core.replica_->watches().close(id);
      core.sinks_.erase(id);
    });
  }
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  void create(etcdserverpb::WatchCreateRequest request) override {
    core_.post([&core = core_, id = id_, sink = sink_, request = std::move(request)]() mutable {
      core.replica_->watch(id, std::move(request), sink->credentials(), BootClock::now());
    });
  }
  void cancel(std::int64_t watch_id) override {
    core_.post([&core = core_, id = id_, sink = sink_, watch_id] {
      core.replica_->cancel_watch(id, watch_id, sink->credentials(), BootClock::now());
    });
  }
  void request_progress() override {
    core_.post([&core = core_, id = id_] { core.replica_->watches().request_progress(id); });
  }
  void acknowledge() override {
    core_.post([&core = core_, id = id_] { core.replica_->watches().acknowledge(id); });
  }

 private:
  CoreThread& core_;
  const watch::StreamId id_;
  const std::shared_ptr<WatchSink> sink_;
};

std::unique_ptr<WatchStream> CoreThread::open_watch(std::shared_ptr<WatchSink> sink) {
  watch::StreamId id = 0;
  bool ending = false;
  {
    const std::lock_guard guard(mutex_);
    id = next_stream_++;
    ending = ending_;
  }
  // Refused while the node is ending, since a client that keeps opening streams could otherwise
  // prevent the end.
  const bool posted = !ending && post([this, id, sink] {
    if (failure_) return sink->close(api::Refusal::stopped);
    if (const auto refusal = replica_->refuse_watches()) return sink->close(*refusal);
    // A stalled member refuses the stream only at its next tick, because some clients try again
    // without a pause.
    if (!stall_.is_behind) replica_->watches().open(id, sink->room());
    sinks_.emplace(id, sink);
  });
  if (!posted) sink->close(api::Refusal::stopped);
  return std::make_unique<Stream>(*this, id, std::move(sink));
}

void CoreThread::abandon(const google::protobuf::Message* response,
                         std::function<void()> forgotten) {
  const bool posted = post([this, response, forgotten] {
    abandoned_.push_back({response, forgotten});
  });
  if (!posted) forgotten();
}

// Runs after the submissions of a step: a call may be submitted and abandoned within one.
void CoreThread::give_up_abandoned() {
  for (const Abandoned& call : std::exchange(abandoned_, {})) {
    replica_->give_up(call.response);
    call.forgotten();
  }
}

// Reads the pieces of a snapshot on the thread that encodes long responses. While a snapshot is
// open, the store removes no history, so the snapshot is closed if its client stops reading for too
// long.
class CoreThread::Pieces final : public SnapshotPieces,
                                 public std::enable_shared_from_this<Pieces> {
 public:
  Pieces(CoreThread& core, std::uint64_t number, replica::SnapshotState state,
         std::shared_ptr<const mvcc::Storage> storage)
      : core_(core), number_(number), writer_(std::move(state), std::move(storage)) {}
  ~Pieces() override {
    core_.post([&core = core_, number = number_] { core.close_pieces(number); });
  }
  Pieces(const Pieces&) = delete;
  Pieces& operator=(const Pieces&) = delete;

  void next(std::function<void(Piece)> done) override {
    {
      const std::lock_guard guard(mutex_);
      if (closed_) return done(Error{Errc::timed_out, "the client stopped reading the snapshot"});
      is_reading_ = true;
    }
    const bool runs = core_.run_on_answer_thread([self = shared_from_this(), done] {
      Piece piece = self->next_piece();
      self->mark_idle();
      done(std::move(piece));
    });
    if (!runs) done(Error{Errc::cancelled, "the server is stopping"});
  }

  // Closes the snapshot if the client has not asked for a piece since `time`. Returns whether it is
  // closed.
  bool close_if_idle_since(Instant time) {
    const std::lock_guard guard(mutex_);
    closed_ = closed_ || (!is_reading_ && idle_since_ <= time);
    return closed_;
  }

 private:
  Piece next_piece() {
    Piece piece = writer_.next();
    if (piece && *piece) {
      seal_->add(**piece);
    } else if (piece && seal_) {
      piece = Piece(seal_->end());
      seal_.reset();
    }
    return piece;
  }

  void mark_idle() {
    const std::lock_guard guard(mutex_);
    is_reading_ = false;
    idle_since_ = BootClock::now();
  }

  CoreThread& core_;
  const std::uint64_t number_;
  // Used by one thread at a time.
  replica::SnapshotWriter writer_;
  std::optional<SnapshotSeal> seal_{std::in_place};  // null after the last piece

  std::mutex mutex_;
  bool is_reading_ = false;
  bool closed_ = false;
  Instant idle_since_ = BootClock::now();
};

bool CoreThread::run_on_answer_thread(std::function<void()> work) {
  const std::lock_guard guard(mutex_);
  if (closed_) return false;
  answer_thread_->run_soon(std::move(work));
  return true;
}

void CoreThread::snapshot(const api::Credentials* /*credentials*/,
                          std::function<void(std::shared_ptr<SnapshotPieces>)> opened) {
  const bool posted = post([this, opened] {
    if (failure_ || stopping_) return opened(nullptr);
    snapshot_calls_.emplace(replica_->begin_snapshot(), opened);
  });
  if (!posted) opened(nullptr);
}

void CoreThread::refuse_snapshots() {
  for (const auto& [number, opened] : std::exchange(snapshot_calls_, {})) opened(nullptr);
}

void CoreThread::open_pieces(replica::Output::Snapshot snapshot) {
  const auto call = snapshot_calls_.extract(snapshot.number);
  auto pieces = std::make_shared<Pieces>(*this, snapshot.number, std::move(snapshot.state), store_);
  open_pieces_.emplace(snapshot.number, pieces);
  call.mapped()(std::move(pieces));
}

void CoreThread::close_pieces(std::uint64_t number) {
  if (open_pieces_.erase(number) > 0 && !failure_) replica_->snapshot_ended(number, true);
}

void CoreThread::close_idle_snapshots(Instant now) {
  for (auto next = open_pieces_.begin(); next != open_pieces_.end();) {
    const auto [number, pieces] = *next++;
    const std::shared_ptr<Pieces> open = pieces.lock();
    if (open != nullptr && open->close_if_idle_since(now - snapshot_idle_timeout_)) {
      close_pieces(number);
    }
  }
}

}  // namespace conclave::server
