#include "conclave/proxy/snapshot_stream.h"

#include <utility>

#include "conclave/api/rpc.pb.h"
#include "conclave/proxy/relayed.h"

namespace conclave::proxy {

SnapshotStream::SnapshotStream(const Upstream& upstream, const std::string& token,
                               std::function<void(api::Outcome)> begun)
    : upstream_(upstream),
      begun_(std::move(begun)),
      call_(upstream, token, "/etcdserverpb.Maintenance/Snapshot",
            etcdserverpb::SnapshotRequest().SerializeAsString(),
            {.message = [this](std::string_view bytes) { received(bytes); },
             .closed = [this](const CallStatus& status) { closed(status); }}) {}

void SnapshotStream::received(std::string_view bytes) {
  etcdserverpb::SnapshotResponse response;
  if (!response.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return;
  pieces_.push_back(std::move(*response.mutable_blob()));
  call_.stream()->pause();
  begin({});
  give();
}

void SnapshotStream::closed(const CallStatus& status) {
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
    call_.stream()->resume();
  }
}

}  // namespace conclave::proxy
