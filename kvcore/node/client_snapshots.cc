#include "conclave/node/client_snapshots.h"

#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "conclave/node/snapshot_seal.h"

namespace conclave::server {

// Reads a snapshot's chunks in the background, and appends the trailer from snapshot_seal.h.
class ClientSnapshots::Pieces final : public SnapshotPieces,
                                      public std::enable_shared_from_this<Pieces> {
 public:
  Pieces(ClientSnapshots& owner, std::uint64_t number, replica::SnapshotState state,
         std::shared_ptr<const mvcc::Storage> storage)
      : owner_(owner), number_(number), writer_(std::move(state), std::move(storage)) {}
  ~Pieces() override {
    owner_.queue_.post([&owner = owner_, number = number_] { owner.close(number); });
  }
  Pieces(const Pieces&) = delete;
  Pieces& operator=(const Pieces&) = delete;

  void next(std::function<void(Piece)> done) override {
    {
      const std::lock_guard guard(mutex_);
      if (closed_) return done(Error{Errc::timed_out, "the client stopped reading the snapshot"});
      is_reading_ = true;
    }
    const bool runs = owner_.callbacks_.run_in_background([self = shared_from_this(), done] {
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
    if (!piece) return piece;
    if (const std::optional<std::string>& bytes = *piece) {
      seal_.add(*bytes);
    } else if (!std::exchange(is_sealed_, true)) {
      piece = Piece(seal_.end());
    }
    return piece;
  }

  void mark_idle() {
    const std::lock_guard guard(mutex_);
    is_reading_ = false;
    idle_since_ = BootClock::now();
  }

  ClientSnapshots& owner_;
  const std::uint64_t number_;
  // Used by one thread at a time.
  replica::SnapshotWriter writer_;
  SnapshotSeal seal_;
  bool is_sealed_ = false;

  std::mutex mutex_;
  bool is_reading_ = false;
  bool closed_ = false;
  Instant idle_since_ = BootClock::now();
};

void ClientSnapshots::open(replica::Output::Snapshot snapshot,
                           std::shared_ptr<const mvcc::Storage> storage) {
  const auto call = waiting_.extract(snapshot.number);
  auto pieces = std::make_shared<Pieces>(*this, snapshot.number, std::move(snapshot.state),
                                         std::move(storage));
  open_.emplace(snapshot.number, pieces);
  call.mapped()(std::move(pieces));
}

void ClientSnapshots::refuse_waiting() {
  for (const auto& [number, opened] : std::exchange(waiting_, {})) opened(nullptr);
}

void ClientSnapshots::close(std::uint64_t number) {
  if (open_.erase(number) > 0) callbacks_.closed(number);
}

void ClientSnapshots::close_idle(Instant now) {
  for (auto next = open_.begin(); next != open_.end();) {
    const auto [number, weak] = *next++;
    const std::shared_ptr<Pieces> pieces = weak.lock();
    if (pieces != nullptr && pieces->close_if_idle_since(now - idle_timeout_)) close(number);
  }
}

}  // namespace conclave::server
