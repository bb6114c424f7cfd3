#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "conclave/base/os/work_thread.h"
#include "conclave/transport/event_loop.h"
#include "conclave/transport/peer.pb.h"
#include "conclave/transport/peer_traffic.h"
#include "conclave/transport/snapshots/snapshot_stream.h"

namespace conclave::transport {

// Passes chunks from the loop's thread to a snapshot's sink, which is used and destroyed on the
// disk thread. Used on the loop's thread.
class SinkFeeder {
 public:
  using Then = std::function<void(const Result<void>&)>;

  SinkFeeder(EventLoop& loop, WorkThread& disk) : loop_(loop), disk_(disk) {}
  ~SinkFeeder() { drop(); }
  SinkFeeder(const SinkFeeder&) = delete;
  SinkFeeder& operator=(const SinkFeeder&) = delete;

  // Counts the chunks in `traffic`, unless that is null.
  void begin(std::unique_ptr<SnapshotSink> sink, std::shared_ptr<PeerTraffic> traffic) {
    sink_ = std::move(sink);
    traffic_ = std::move(traffic);
  }
  // Writes a chunk, which must live until `then` is called on the loop's thread.
  void feed(const SnapshotChunk& chunk, Then then) {
    if (traffic_ != nullptr) {
      traffic_->received_bytes += chunk.data().size();
      traffic_->has_bulk_bytes = true;
    }
    disk_.run_soon([&chunk, sink = sink_, &loop = loop_, then = std::move(then)] {
      Result<void> result;
      if (!chunk.data().empty()) result = sink->write(chunk.data());
      if (result && chunk.is_last()) result = sink->finish();
      loop.post([then, result] { then(result); });
    });
  }
  void drop() {
    if (sink_ != nullptr) disk_.run_soon([sink = std::move(sink_)] {});
  }

 private:
  EventLoop& loop_;
  WorkThread& disk_;
  std::shared_ptr<SnapshotSink> sink_;
  std::shared_ptr<PeerTraffic> traffic_;
};

}  // namespace conclave::transport
