#include "conclave/proxy/snapshot_stream.h"

#include <chrono>
#include <utility>

#include "conclave/api/rpc.pb.h"
#include "conclave/proxy/relayed.h"

namespace conclave::proxy {

SnapshotStream::SnapshotStream(const Upstream& upstream, std::string token,
                               std::function<void(api::Outcome)> begun)
    : upstream_(upstream), token_(std::move(token)), begun_(std::move(begun)) {
  ask(1);
}

void SnapshotStream::ask(std::size_t attempt) {
  // Two members can be passed over before a client's usual time-out of 5 s.
  constexpr std::chrono::milliseconds kSilenceMax{1500};
  if (attempt < upstream_.endpoints.size()) {
    silence_timer_.set(upstream_.executor, upstream_.executor.now() + kSilenceMax, [this, attempt] {
      calls_.rbegin()->second.avoid_member();
      ask(attempt + 1);
    });
  }
  Channel::StreamSink sink{
      .message = [this, attempt](std::string_view bytes) { received(attempt, bytes); },
      .closed = [this, attempt](const CallStatus& status) { closed(attempt, status); }};
  calls_.try_emplace(attempt, upstream_, token_, "/etcdserverpb.Maintenance/Snapshot",
                     etcdserverpb::SnapshotRequest().SerializeAsString(), std::move(sink));
}

void SnapshotStream::received(std::size_t attempt, std::string_view bytes) {
  silence_timer_.cancel();
  std::erase_if(calls_, [attempt](const auto& call) { return call.first != attempt; });
  etcdserverpb::SnapshotResponse response;
  if (!response.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return;
  pieces_.push_back(std::move(*response.mutable_blob()));
  calls_.begin()->second.stream()->pause();
  begin({});
  give();
}

void SnapshotStream::closed(std::size_t attempt, const CallStatus& status) {
  if (calls_.size() > 1) {
    calls_.erase(attempt);
    return;
  }
  silence_timer_.cancel();
  if (status.code == 0) {
    last_ = Piece(std::optional<std::string>());
    begin({});
  } else {
    last_ = Piece(Error{Errc::unavailable, status.message});
    begin(relayed({Errc::unavailable, status.message}, status));
  }
  give();
}

// Posts the call, since `begun` may destroy this object.
void SnapshotStream::begin(const api::Outcome& outcome) {
  if (const auto begun = std::exchange(begun_, nullptr)) {
    upstream_.executor.post([begun, outcome] { begun(outcome); });
  }
}

void SnapshotStream::next(std::function<void(Piece)> done) {
  waiting_ = std::move(done);
  give();
}

void SnapshotStream::give() {
  if (!waiting_) return;
  if (!pieces_.empty()) {
    std::string piece = std::move(pieces_.front());
    pieces_.pop_front();
    std::exchange(waiting_, nullptr)(Piece(std::optional(std::move(piece))));
  } else if (last_) {
    std::exchange(waiting_, nullptr)(*last_);
  } else {
    calls_.begin()->second.stream()->resume();
  }
}

}  // namespace conclave::proxy
