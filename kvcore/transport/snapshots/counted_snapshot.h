#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/transport/peer_traffic.h"
#include "conclave/transport/snapshots/snapshot_stream.h"

namespace conclave::transport {

// Adds the bytes of an outgoing snapshot to the traffic with its receiver.
inline std::unique_ptr<SnapshotSource> counted(std::unique_ptr<SnapshotSource> source,
                                               std::shared_ptr<PeerTraffic> traffic) {
  struct Counted final : SnapshotSource {
    Result<std::optional<std::string>> next() override {
      Result<std::optional<std::string>> chunk = source->next();
      if (!chunk) return chunk;
      if (const std::optional<std::string>& bytes = *chunk) traffic->sent_bytes += bytes->size();
      return chunk;
    }
    std::unique_ptr<SnapshotSource> source;
    std::shared_ptr<PeerTraffic> traffic;
  };
  auto made = std::make_unique<Counted>();
  made->source = std::move(source);
  made->traffic = std::move(traffic);
  return made;
}

// The same for an incoming one. If either argument is null, the sink is returned as it is.
inline std::unique_ptr<SnapshotSink> counted(std::unique_ptr<SnapshotSink> sink,
                                             std::shared_ptr<PeerTraffic> traffic) {
  struct Counted final : SnapshotSink {
    Result<void> write(std::string_view chunk) override {
      traffic->received_bytes += chunk.size();
      return sink->write(chunk);
    }
    Result<void> finish() override { return sink->finish(); }
    std::unique_ptr<SnapshotSink> sink;
    std::shared_ptr<PeerTraffic> traffic;
  };
  if (sink == nullptr || traffic == nullptr) return sink;
  auto made = std::make_unique<Counted>();
  made->sink = std::move(sink);
  made->traffic = std::move(traffic);
  return made;
}

}  // namespace conclave::transport
